import { render } from "preact";
import { App } from "./app/App";
import { followLogouts } from "./app/logout";
import { followTheme } from "./app/theme";
import { refreshAll } from "./lib/query";

followTheme();
followLogouts();
// Polling stops while the tab is hidden.
document.addEventListener("visibilitychange", () => document.hidden || refreshAll());
render(<App />, document.getElementById("app") ?? document.body);
