import { useLayoutEffect, useState } from "preact/hooks";
import { logIn, type Session } from "../api/session";
import { words } from "../lib/format";
import { Button, Input, Segments } from "../ui/controls";
import { useSubmit } from "../ui/Dialog";
import { Notice } from "../ui/status";
import { renewSession, singleSignOn } from "./singleSignOn";

export function Login({
  session,
  expired,
  failure,
}: {
  session: Session;
  expired: boolean;
  /** Why the last single sign-on failed. */
  failure?: string;
}) {
  const methods = session.login_methods;
  const [redirectError, setRedirectError] = useState(failure);
  const redirect = (run: () => Promise<void>) =>
    run().catch((error: Error) => setRedirectError(error.message));
  // The session is still "oidc" if only another broker has rejected it. A logout removes the cookie.
  const renews = !failure && (session.oidc_session_ended || session.method === "oidc");
  useLayoutEffect(() => {
    if (renews) void redirect(renewSession);
  }, []);
  const [method, setMethod] = useState(methods[0]);
  const [username, setUsername] = useState("");
  const [password, setPassword] = useState("");
  const [token, setToken] = useState("");
  const { busy, error, submit } = useSubmit(async () => {
    await logIn(method === "token" ? { token: token.trim() } : { username, password });
    location.reload();
  });
  useLayoutEffect(() => document.querySelector("input")?.focus(), []);
  return (
    <main class="login">
      <form class="card" onSubmit={submit}>
        <img src="assets/logo.svg" width={40} height={40} alt="" />
        <div>
          <h1>Log in to Flotilla</h1>
          {!session.oidc_enabled && (
            <p class="muted">Use the same credentials as a Kafka client.</p>
          )}
        </div>
        {(expired || renews) && (
          <Notice tone="info">Your session has ended. Log in again to continue.</Notice>
        )}
        {session.oidc_enabled && (
          <>
            {redirectError && (
              <Notice tone="bad">
                {redirectError}
                {methods.includes("password") &&
                  " If you have a password, you can log in with it below."}
              </Notice>
            )}
            <Button kind="primary" onClick={() => redirect(singleSignOn)}>
              Log in with single sign-on
            </Button>
            {method && <p class="muted">Or use the same credentials as a Kafka client.</p>}
          </>
        )}
        {method && methods.length > 1 && (
          <Segments
            label="Method"
            value={method}
            onChange={setMethod}
            options={methods.map((m) => [m, words(m)] as const)}
          />
        )}
        {method === "password" && (
          <>
            <Input
              label="User name"
              autocomplete="username"
              required
              value={username}
              onChange={setUsername}
            />
            <Input
              label="Password"
              type="password"
              autocomplete="current-password"
              required
              value={password}
              onChange={setPassword}
            />
          </>
        )}
        {method === "token" && (
          <Input
            label="OAuth access token"
            type="password"
            required
            value={token}
            onChange={setToken}
          />
        )}
        {error && <Notice tone="bad">{error.message}</Notice>}
        {method && (
          <Button kind={session.oidc_enabled ? undefined : "primary"} disabled={busy}>
            Log in
          </Button>
        )}
        {!method && !session.oidc_enabled && (
          <Notice tone="warn">
            This listener accepts neither passwords nor tokens. Connect with a client certificate,
            or change http.security.listener.
          </Notice>
        )}
      </form>
    </main>
  );
}
