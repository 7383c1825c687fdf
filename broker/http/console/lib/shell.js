// A change as a command line that is safe to paste into a shell.

/** Control and formatting characters, which a terminal would act on or hide. */
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;

/** @param {string} char */
const hexEscape = (char) => [...new TextEncoder().encode(char)].map((byte) => `\\x${byte.toString(16).padStart(2, "0")}`).join("");

/** Backslashes stay outside the quotes, because shells disagree on their meaning inside. @param {string} word */
export function quote(word) {
  // With MAGIC_EQUAL_SUBST, zsh replaces the "=ls" of "a==ls" and "a=b:=ls" by a program's path.
  if (/^[\w./-][\w@%+=:,./-]*$/.test(word) && !/[=:]=/.test(word)) return word;
  if (!INVISIBLE.test(word)) return `'${word.replace(/['\\]+/g, (run) => `'${run.replace(/./g, "\\$&")}'`)}'`;
  return `$'${[...word].map((char) => (char === "\n" ? "\\n" : INVISIBLE.test(char) || "'\\!".includes(char) ? hexEscape(char) : char)).join("")}'`;
}

/** @param {Change} change @param {string[]} flags for the terminal only */
export function commandLine({ command, operands, options = {} }, flags = []) {
  const named = Object.entries(options).flatMap(([name, given]) => {
    if (given === undefined) return [];
    if (given === true) return [`--${name}`];
    return [given].flat().map((value) => `--${name}${value.startsWith("-") ? "=" : " "}${quote(value)}`);
  });
  const rest = operands.map(quote);
  const words = operands.some((word) => word.startsWith("-")) ? [...named, ...flags, "--", ...rest] : [...rest, ...named, ...flags];
  return ["kvorum", command, ...words].join(" ");
}
