// Quotes the arguments of suggested commands.

/** For a POSIX shell. */
export const singleQuoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

/** Quotes a string as a single shell word. */
export const shellQuote = (text: string): string =>
  /^[\w.:/-]+$/.test(text) && !text.startsWith('-') ? text : singleQuoted(text);

/** The same for a command that a sentence encloses in single quotes. It prefers double quotes where they are safe. */
export const quoteInSentence = (text: string): string =>
  /^[\w .:/#-]*[ #][\w .:/#-]*$/.test(text) ? `"${text}"` : shellQuote(text);
