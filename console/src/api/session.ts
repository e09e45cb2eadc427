// The login, and the console's settings.

import { request } from "./http";

export interface Session {
  user: string | null;
  method: "none" | "password" | "token" | "certificate";
  login_methods: ("password" | "token")[];
}

interface Settings {
  cluster_name: string;
  schema_registry: boolean;
}

export const loadSession = () => request<Session>("GET", ["session"]);
export const logIn = (body: { username: string; password: string } | { token: string }) =>
  request("POST", ["session"], { body });
export const logOut = () => request("DELETE", ["session"]);
export const loadSettings = () => request<Settings>("GET", ["console"]);
