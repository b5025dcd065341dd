// The login, in place of whatever page was asked for. The key is sent once and kept nowhere: the node answers with a cookie.

import { useState } from "preact/hooks";
import { href, param, path, withParams } from "../address.ts";
import { Field } from "../parts/form.tsx";
import { Logo } from "../parts/marks.tsx";
import { get, send, v1 } from "../request.ts";
import { session } from "../session.ts";
import type { Session } from "../shapes.ts";

export function LoginPage() {
  const [key, setKey] = useState("");
  const [failure, setFailure] = useState(refusalOf(param("refused")));
  const target = path.value[0] === "login" ? href() : withParams({});
  const submit = (event: Event): void => {
    event.preventDefault();
    logIn(key.trim()).then(
      () => location.replace(target),
      ({ message }: Error) => setFailure(message),
    );
  };
  return (
    <main class="login">
      <form onSubmit={submit}>
        <h1>
          <Logo /> Log in to Rivulet
        </h1>
        {session.value?.providers.map((provider) => (
          <a
            key={provider}
            class="button"
            href={v1(["session", "oidc"], { provider, next: target })}
          >
            Continue with {provider}
          </a>
        ))}
        <Field label="API key" type="password" placeholder="rv_" value={key} set={setKey} />
        {failure !== "" && (
          <p class="problem" role="alert">
            {failure}
          </p>
        )}
        <button class="button primary" disabled={key.trim() === ""}>
          Log in
        </button>
        <p>
          <i>Ask an administrator for a key. On the node's machine, this makes the first one:</i>
        </p>
        <pre class="json">rivulet keys add admin</pre>
      </form>
    </main>
  );
}

/** Anybody can write a link here, so only what looks like an `error` of OAuth is shown. */
function refusalOf(error: string): string {
  return (
    error && `The provider did not log you in${/^[a-z_]{1,40}$/.test(error) ? `: ${error}` : ""}.`
  );
}

async function logIn(bearer: string): Promise<void> {
  if (!isSecureContext) throw new Error("A login needs https. The key was not sent.");
  if (!/^[\w.-]+$/.test(bearer)) throw new Error("This is not an API key.");
  const { principal } = await send<Session>({ method: "POST", path: v1(["session"]), bearer });
  if ((await get<Session>(v1(["session"]))).principal !== principal)
    throw new Error(
      "The browser did not keep the cookie. Allow cookies for this site, and use https.",
    );
}
