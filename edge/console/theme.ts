// Light or dark: as the system has it, until the reader decides.

const key = "rivulet-theme";
const { dataset } = document.documentElement;

export function restoreTheme(): void {
  const chosen = storage()?.getItem(key);
  if (typeof chosen === "string") dataset["theme"] = chosen;
}

export function toggleTheme(): void {
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  dataset["theme"] = (dataset["theme"] ?? system) === "dark" ? "light" : "dark";
  storage()?.setItem(key, dataset["theme"]);
}

/** A browser that blocks cookies throws. */
function storage(): Storage | null {
  try {
    return localStorage;
  } catch {
    return null;
  }
}
