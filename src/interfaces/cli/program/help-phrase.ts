// Converts operation and schema descriptions to `--help` style: a lowercase first letter and no final full stop.

export function toHelpPhrase(sentence: string): string {
  const text = sentence.replace(/\.$/, '');
  // Words in capitals, such as P0 or JSON, stay as they are.
  return /^[A-Z][a-z]|^A /.test(text) ? text.charAt(0).toLowerCase() + text.slice(1) : text;
}
