// Converts users' strings to what PostgreSQL can store in `text` and `jsonb`, which exclude NUL and lone surrogates.

/** Replaces those characters with U+FFFD. Apply it to stored values and to the values that are compared with them. */
export const storable = (text: string): string => text.replace(/[\0\p{Surrogate}]/gu, '\ufffd');

/** JSON whose strings and names are storable(). */
export const storableJson = (value: unknown): string =>
  JSON.stringify(value).replace(/\\(?:u0000|ud[89a-f]..|.)/g, (escaped) => (escaped.length > 2 ? '\\ufffd' : escaped));
