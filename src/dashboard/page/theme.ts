/** Light or dark: the system's choice, unless the user has made another in this browser. */
import { store, stored } from "./storage.js";

export type Theme = "system" | "light" | "dark";

export function storedTheme(): Theme {
  const theme = stored("theme");
  return theme === "light" || theme === "dark" ? theme : "system";
}

export function applyTheme(theme: Theme): void {
  document.documentElement.dataset.theme = theme;
}

export function chooseTheme(theme: Theme): void {
  applyTheme(theme);
  store("theme", theme);
}
