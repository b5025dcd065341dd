// What a browser is shown when its login by OIDC is refused. No script, and no file from elsewhere.
//
// Not the console's login page: the reason would have to travel in a link, which anybody can write.

import { escape, hash } from "./docs-page.ts";

const style = `
:root{color-scheme:light dark;background:light-dark(#fff,#12181b);color:light-dark(#10181b,#e9eff0)}
body{font:16px/1.5 system-ui,sans-serif;max-width:30rem;margin:0 auto;padding:15vh 1rem;overflow-wrap:anywhere}
h1{font-size:1.3rem}
a{color:light-dark(#00708a,#45c2d9)}
`;

export const refusedLoginPage = (why: string): string => `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width,initial-scale=1">
<title>The login has failed</title><style>${style}</style></head>
<body><main><h1>The login has failed</h1>
<p>${escape(why)}</p>
<p><a href="/console/login">Log in again</a></p>
</main></body></html>
`;

export const refusedLoginPolicy = `default-src 'none'; style-src ${hash(style)}; base-uri 'none'; frame-ancestors 'none'`;
