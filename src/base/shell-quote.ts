// Quotes the arguments of suggested commands.

/** Quotes a string as a single shell word. */
export const shellQuote = (text: string): string =>
  /^[\w.:/-]+$/.test(text) && !text.startsWith('-') ? text : `'${text.replaceAll("'", "'\\''")}'`;
