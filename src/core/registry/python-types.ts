// Converts Python annotations in the short form of a parameter schema, such as List[str] or Optional[int].

type Schema = Readonly<Record<string, unknown>>;

/** Bounds the recursion. */
const MAX_LENGTH = 200;
const NULL: Schema = { type: 'null' };

/** `simple`: the schema of a type without arguments, such as 'str'. undefined: the string is not a supported type. */
export function annotationSchema(
  annotation: string,
  simple: (name: string) => Schema | undefined,
): { readonly schema: Schema; readonly isNullable: boolean } | undefined {
  const read = (text: string): readonly Schema[] | undefined => {
    const members = split(text, '|');
    if (members.length > 1) return union(members);
    const [, name = '', inside] = /^(?:typing\.)?(\w+)(?:\[(.+)\])?$/.exec(text) ?? [];
    if (inside === undefined) {
      const schema =
        name === 'None' ? NULL : simple(['List', 'Dict', 'Any'].includes(name) ? name.toLowerCase() : name);
      return schema && [schema];
    }
    const given = split(inside, ',');
    if (name === 'Union') return union(given);
    if (name === 'Optional') return given.length === 1 ? union([...given, 'None']) : undefined;
    const value = read(given.at(-1)!);
    if (value === undefined) return undefined;
    if (['List', 'list', 'Sequence', 'Set', 'set'].includes(name) && given.length === 1)
      return [{ type: 'array', items: anyOf(value) }];
    // The keys of a JSON object are always strings.
    if (['Dict', 'dict', 'Mapping'].includes(name) && given.length === 2 && read(given[0]!) !== undefined)
      return [{ type: 'object', additionalProperties: anyOf(value) }];
    return undefined;
  };
  const union = (members: readonly string[]): readonly Schema[] | undefined => {
    const schemas = members.map(read);
    return schemas.every((one) => one !== undefined) ? schemas.flat() : undefined;
  };
  const members = annotation.length > MAX_LENGTH ? undefined : read(annotation);
  return members && { schema: anyOf(members), isNullable: members.includes(NULL) };
}

const anyOf = (members: readonly Schema[]): Schema => (members.length === 1 ? { ...members[0] } : { anyOf: members });

/** Splits at the separators outside of brackets. */
function split(text: string, separator: string): string[] {
  const parts = [''];
  let depth = 0;
  for (const character of text) {
    if (character === '[') depth += 1;
    if (character === ']') depth -= 1;
    if (character === separator && depth === 0) parts.push('');
    else parts[parts.length - 1] += character;
  }
  return parts.map((part) => part.trim());
}
