// Compares two versions of a JSON Schema, and describes each change that breaks a program written for the older one.
// Additions are compatible.

export interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly default?: unknown;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema | boolean;
  readonly required?: readonly string[];
  /** false: a tuple, whose `maxItems` says the same. */
  readonly items?: Schema | false;
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly $defs?: Readonly<Record<string, Schema>>;
  readonly [limit: string]: unknown;
}

/** A schema, with any referenced schemas that are not in its own `$defs`. */
export interface Source {
  readonly schema: Schema;
  readonly named?: Readonly<Record<string, Schema>>;
}

/** 'sent': the program writes such values. 'received': it reads them. */
export type Direction = 'sent' | 'received';

const UPPER = ['maximum', 'exclusiveMaximum', 'maxLength', 'maxItems', 'maxProperties'];
const LOWER = ['minimum', 'exclusiveMinimum', 'minLength', 'minItems', 'minProperties'];

export function schemaChanges(before: Source, now: Source, direction: Direction): string[] {
  const compared = new Set<string>();

  function changes(old: Schema, current: Schema, at: string): string[] {
    // A recursive type, such as JSON.
    const pair = `${old.$ref} ${current.$ref}`;
    if (old.$ref !== undefined && current.$ref !== undefined) {
      if (compared.has(pair)) return [];
      compared.add(pair);
    }
    const choices = branchesOf(resolved(current, now));
    return branchesOf(resolved(old, before)).flatMap((branch) => {
      const found = choices.map((choice) => ofBranch(branch, choice, at));
      return found.reduce((best, each) => (each.length < best.length ? each : best));
    });
  }

  function ofBranch(old: Schema, current: Schema, at: string): string[] {
    const where = at === '' ? 'it' : at;
    if (!isKind(old, current)) return [`${where} was ${kindOf(old)}, is ${kindOf(current)}`];
    const [must, mustNot] = direction === 'sent' ? [current, old] : [old, current];
    const needed = (must.required ?? []).filter((field) => !(mustNot.required ?? []).includes(field));
    const says = direction === 'sent' ? 'must be there' : 'may be missing';
    return [
      ...(direction === 'sent' ? stricter(old, current, where) : []),
      ...needed
        // A removed one is reported separately.
        .filter((field) => current.properties === undefined || field in current.properties)
        .map((field) => `${at}/${field} ${says}, and was not so`),
      ...Object.entries(old.properties ?? {}).flatMap(([field, schema]) => {
        const same = current.properties?.[field] ?? restOf(current);
        return same === undefined ? [`${at}/${field} is gone`] : changes(schema, same, `${at}/${field}`);
      }),
      ...(old.items ? changes(old.items, current.items || {}, `${at}[]`) : []),
      ...(typeof old.additionalProperties !== 'object'
        ? []
        : changes(old.additionalProperties, restOf(current) ?? {}, `${at}/*`)),
    ];
  }

  return changes(before.schema, now.schema, '');
}

function resolved(schema: Schema, { schema: root, named = root.$defs ?? {} }: Source): Schema {
  return schema.$ref === undefined ? schema : named[schema.$ref.split('/').pop()!]!;
}

function branchesOf(schema: Schema): readonly Schema[] {
  return schema.anyOf ?? schema.oneOf ?? [schema];
}

/** The schema of additional properties: none for a closed object, and any value if unspecified. */
function restOf({ properties, additionalProperties = properties === undefined }: Schema): Schema | undefined {
  if (additionalProperties === true) return properties === undefined ? {} : undefined;
  return additionalProperties === false ? undefined : additionalProperties;
}

const kindOf = ({ type }: Schema): string => (type === undefined ? 'anything' : [type].flat().join(' or '));

function isKind(old: Schema, current: Schema): boolean {
  if (current.type === undefined) return true;
  if (old.type === undefined) return false;
  const known = [current.type].flat();
  return [old.type].flat().every((type) => known.includes(type) || (type === 'integer' && known.includes('number')));
}

const valuesOf = (schema: Schema): readonly unknown[] | undefined => ('const' in schema ? [schema.const] : schema.enum);

/** Released patterns, and the patterns known to accept everything that they accept. */
const WIDENED: Readonly<Record<string, readonly string[]>> = {
  '^[a-z0-9][a-z0-9_.:-]{0,62}$': [
    '^[A-Za-z0-9][A-Za-z0-9_.:-]{0,62}$',
    '^[A-Za-z0-9][A-Za-z0-9_.:-]{0,62}(?:=[1-9]\\d{0,8})?$',
    '^[A-Za-z0-9](?:[A-Za-z0-9_.:-]{0,62}|[A-Za-z0-9_.:-]{0,60}:\\*)$',
  ],
  '^([1-9]\\d{0,6})\\/([1-9]\\d{0,4})?(s|min|h|day)$': ['^([1-9]\\d{0,8})\\/([1-9]\\d{0,4})?(s|min|h|day)$'],
};

/** An agent id accepts every name, also as part of a larger pattern. */
const NAME = '[a-z0-9][a-z0-9_-]{0,62}';
const AGENT_ID = '[a-z0-9](?:[a-z0-9_-]{0,62}|[a-z0-9_/-]{0,61}[a-z0-9_-])';
const withoutSlashes = (text: string): string => text.replaceAll(AGENT_ID, NAME);

/** Values that were accepted and are now rejected. */
function stricter(old: Schema, current: Schema, where: string): string[] {
  const said: string[] = [];
  const taken = valuesOf(current);
  const given = valuesOf(old);
  if (taken !== undefined && given === undefined) said.push(`${where} takes only ${taken.join(', ')}`);
  for (const value of given ?? [])
    if (taken?.includes(value) === false) said.push(`${where} does not take ${JSON.stringify(value)}`);
  const isTighter = (limit: string, sign: number): boolean =>
    current[limit] !== undefined &&
    given === undefined &&
    (old[limit] === undefined || sign * Number(current[limit]) > sign * Number(old[limit]));
  const tighter = [...UPPER.filter((limit) => isTighter(limit, -1)), ...LOWER.filter((limit) => isTighter(limit, 1))];
  for (const limit of tighter) said.push(`${where} has ${limit} ${current[limit]}, and had ${old[limit] ?? 'none'}`);
  for (const rule of ['pattern', 'format'])
    if (
      current[rule] !== undefined &&
      given === undefined &&
      !includesRule(current[rule], old[rule]) &&
      !includesRule(withoutSlashes(String(current[rule])), old[rule]) &&
      WIDENED[String(old[rule])]?.includes(String(current[rule])) !== true
    )
      said.push(`${where} has the ${rule} ${current[rule]}, and had ${old[rule] ?? 'none'}`);
  if (JSON.stringify(old.default) !== JSON.stringify(current.default))
    said.push(`${where} is ${JSON.stringify(current.default)} by default, and was ${JSON.stringify(old.default)}`);
  return said;
}

/** Whether a pattern or format is unchanged, or only appends alternatives: `^(a|b)$` to `^(a|b|c)$`. */
function includesRule(current: unknown, old: unknown): boolean {
  const alternatives = /^(\^\(.*)\)\$$/.exec(String(old))?.[1];
  if (current === old || alternatives === undefined) return current === old;
  return String(current).startsWith(`${alternatives}|`) && String(current).endsWith(')$');
}
