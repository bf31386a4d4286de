// Applies the operator's looks, which come from the query of the portal's link.

import { isFramed } from "../shared/router.js";

const names = ["primaryColorLight", "primaryColorDark", "darkMode", "hideNavigation", "noGutters"];

/** The theme's parameters. Every link repeats them, so that they survive a reload. */
export const theme = Object.fromEntries(
  [...new URLSearchParams(location.search)].filter(([name]) => names.includes(name)));

/** @typedef {number[]} Color Red, green and blue, from 0 to 255. */

const black = [0, 0, 0];
const white = [255, 255, 255];

// No background in base.css is darker than the first in the light theme, or lighter than the second
// in the dark theme.
const worstLightBackground = [230, 230, 230];
const worstDarkBackground = [50, 50, 50];

const minContrast = 4.5; // WCAG AA for normal text

/** Parses three or six hex digits, or returns null. */
function parseColor(text = "") {
  const digits = text.match(/^#?((?:[\da-f]{3}){1,2})$/i)?.[1];
  if (!digits) return null;
  const pairs = digits.length === 3 ? digits.replace(/./g, "$&$&") : digits;
  return pairs.match(/../g).map((pair) => parseInt(pair, 16));
}

function luminance(color) {
  const [r, g, b] = color
    .map((channel) => channel / 255)
    .map((c) => (c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4));
  return 0.2126 * r + 0.7152 * g + 0.0722 * b;
}

function contrast(a, b) {
  const ratio = (luminance(a) + 0.05) / (luminance(b) + 0.05);
  return Math.max(ratio, 1 / ratio);
}

/** Returns white or black. On any background, one of them has enough contrast. */
function textOn(background) {
  return contrast(white, background) >= minContrast ? white : black;
}

/** Darkens or lightens a colour just enough to be read on a background. */
function readableShade(color, background) {
  const target = textOn(background);
  for (let share = 0; share < 1; share += 0.02) {
    const shade = color.map((channel, i) => Math.round(channel + (target[i] - channel) * share));
    if (contrast(shade, background) >= minContrast) return shade;
  }
  return target;
}

/** Sets the colours and the layout on <html>. */
export function applyTheme() {
  const root = document.documentElement;
  // A frame cannot see its host's colours, and most sites are light whatever the system's theme is.
  const darkMode = theme.darkMode ?? (isFramed ? "false" : "auto");
  if (darkMode === "true") root.dataset.theme = "dark";
  if (darkMode === "false") root.dataset.theme = "light";
  root.classList.toggle("no-gutters", theme.noGutters === "true");

  const light = parseColor(theme.primaryColorLight) ?? parseColor(theme.primaryColorDark);
  const dark = parseColor(theme.primaryColorDark) ?? light;
  if (!light) return;
  const set = (name, a, b) => root.style.setProperty(name, `light-dark(rgb(${a}), rgb(${b}))`);
  set("--primary", light, dark);
  set("--on-primary", textOn(light), textOn(dark));
  set("--link",
    readableShade(light, worstLightBackground), readableShade(dark, worstDarkBackground));
}
