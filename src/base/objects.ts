// Copies of plain objects with fewer or converted fields.

/** Without the fields that are undefined. */
export const compact = <Fields extends object>(fields: Fields): Fields =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Fields;

export const mapValues = <From, To>(
  fields: Readonly<Record<string, From>> | object,
  convert: (value: From, name: string) => To,
): Record<string, To> =>
  Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, convert(value, name)]));
