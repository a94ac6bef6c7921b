// Emits a Node warning about a mistake in the calling program, once per distinct message.
const MAX_WARNINGS = 100;
const warned = new Set<string>();

export function warnOnce(text: string): void {
  if (warned.has(text) || warned.size >= MAX_WARNINGS) return;
  warned.add(text);
  process.emitWarning(`muster: ${text}`);
}
