// The theme follows the system's, unless the user has chosen the other one.

const KEY = "flotilla.theme";
const prefersDark = matchMedia("(prefers-color-scheme: dark)");
const { dataset } = document.documentElement;

const systemTheme = () => (prefersDark.matches ? "dark" : "light");

function storage(): Storage | undefined {
  try {
    return localStorage;
  } catch {
    return undefined; // blocked by the browser's privacy settings
  }
}

export function followTheme(): void {
  const apply = () => {
    dataset.theme = storage()?.getItem(KEY) ?? systemTheme();
  };
  prefersDark.addEventListener("change", apply);
  apply();
}

export function toggleTheme(): void {
  dataset.theme = dataset.theme === "dark" ? "light" : "dark";
  if (dataset.theme === systemTheme()) storage()?.removeItem(KEY);
  else storage()?.setItem(KEY, dataset.theme);
}
