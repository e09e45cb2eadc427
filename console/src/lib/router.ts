// The location. All view state is in the URL's fragment, so that every view can be shared.

import { useLayoutEffect, useState } from "preact/hooks";

type Params = Record<string, string | number | undefined>;

export interface Route {
  path: string[];
  params: URLSearchParams;
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

function currentRoute(): Route {
  const [path = "", query] = location.hash.replace(/^#\/?/, "").split("?");
  return { path: path.split("/").map(decode), params: new URLSearchParams(query) };
}

export function link(path: readonly (string | number)[], params: Params = {}): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value !== undefined && value !== "") query.set(name, String(value));
  }
  return `#/${path.map(encodeURIComponent).join("/")}${String(query) && `?${query}`}`;
}

export function navigate(href: string): void {
  location.hash = href;
}

/** Changes parameters of the current view without adding to the browser's history. */
export function setParams(changes: Params): void {
  const { path, params } = currentRoute();
  history.replaceState(null, "", link(path, { ...Object.fromEntries(params), ...changes }));
  dispatchEvent(new Event("hashchange"));
}

export function useRoute(): Route {
  const [, setHash] = useState(location.hash);
  useLayoutEffect(() => {
    const changed = () => setHash(location.hash);
    addEventListener("hashchange", changed);
    return () => removeEventListener("hashchange", changed);
  }, []);
  return currentRoute();
}

export function useParam(name: string, initial = ""): [string, (value: string) => void] {
  const value = useRoute().params.get(name) ?? initial;
  return [value, (next) => setParams({ [name]: next === initial ? undefined : next })];
}
