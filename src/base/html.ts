// Builds HTML in which users' text stays text.

/** Escapes text for an element's content, or for an attribute in double quotes. */
export function escapeHtml(plain: string): string {
  return plain.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;').replaceAll('"', '&quot;');
}

/** Markup from a template. It is a class, so that no JSON value can pass for it. */
class Markup {
  readonly markup: string;

  constructor(markup: string) {
    this.markup = markup;
  }
}
export type Html = Markup;

type Content = Html | string | number | false | undefined | readonly Content[];

/** A template tag that escapes every value except other templates. `false` and `undefined` are omitted. */
export const html = (parts: TemplateStringsArray, ...values: readonly Content[]): Html =>
  new Markup(parts.map((part, index) => part + markupOf(values[index])).join(''));

function markupOf(content: Content): string {
  if (content instanceof Markup) return content.markup;
  if (Array.isArray(content)) return content.map(markupOf).join('');
  return content === false || content === undefined ? '' : escapeHtml(String(content));
}
