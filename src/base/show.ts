// Quotes a value in a message. It has no imports, because the dashboard uses it too.

export function show(input: unknown): string {
  const text = typeof input === 'string' ? input : String(input);
  return JSON.stringify(text.length > 40 ? `${text.slice(0, 40)}...` : text);
}
