// Keeps requests to this machine away from the proxy that HTTP_PROXY or HTTPS_PROXY names, where Bun and Deno would send them.

type Variables = Readonly<Record<string, string | undefined>>;

const loopback = "localhost,127.0.0.1,127.0.0.0/8,::1";

/** NO_PROXY with loopback added, in both spellings: runtimes differ in which they prefer. Deno reads it at the first request. */
export function noProxyVariables({ NO_PROXY, no_proxy }: Variables): Variables {
  return {
    NO_PROXY: withLoopback(NO_PROXY || no_proxy),
    no_proxy: withLoopback(no_proxy || NO_PROXY),
  };
}

const withLoopback = (hosts: string | undefined): string =>
  hosts ? `${hosts},${loopback}` : loopback;
