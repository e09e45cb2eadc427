// The login, and the console's settings.

import { optional, request } from "./http";
import { type Need, OPERATIONS, onCluster, RESOURCE_TYPES } from "./permissions";

export interface Session {
  user: string | null;
  method: "none" | "password" | "token" | "certificate" | "oidc";
  login_methods: ("password" | "token")[];
  display_name?: string | null;
  roles?: string[];
  oidc_enabled?: boolean;
  /** The ID token had no groups at all. */
  oidc_groups_missing?: boolean;
  /** The cookie is from single sign-on, and the login must be repeated. */
  oidc_session_ended?: boolean;
}

interface Settings {
  cluster_name: string;
  /** Records are decoded with an external registry. */
  schema_registry: boolean;
}

export const loadSession = () => request<Session>("GET", ["session"]);
export const logIn = (body: { username: string; password: string } | { token: string }) =>
  request("POST", ["session"], { body });
export const beginSingleSignOn = (page: string | undefined, reauthenticate: boolean) =>
  request<{ url: string }>("POST", ["session", "oidc"], {
    body: { return_to: page, reauthenticate },
  });
export const logOut = () => request("DELETE", ["session"]);
export const loadSettings = () => request<Settings>("GET", ["console"]);

export async function isAllowed({ operations, resource, name, orCluster }: Need): Promise<boolean> {
  const results = await Promise.all(
    operations.map((operation) =>
      request<{ allowed: boolean }>("GET", ["permission"], {
        query: {
          operation: OPERATIONS[operation],
          resource_type: RESOURCE_TYPES[resource],
          resource_name: name,
        },
      }),
    ),
  );
  return (
    results.every(({ allowed }) => allowed) || (!!orCluster && isAllowed(onCluster(...operations)))
  );
}

/** False also if the broker cannot tell, as one of an earlier release. */
export async function describesEvery(resource: Need["resource"]): Promise<boolean> {
  const query = { resource_type: RESOURCE_TYPES[resource], every: 1 };
  const result = await optional(request<{ allowed: boolean }>("GET", ["permission"], { query }));
  return result?.allowed ?? false;
}
