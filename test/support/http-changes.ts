// Extracts the client-visible surface of an HTTP API from its OpenAPI document, and finds breaking changes between
// versions.
import { ROLES } from '../../src/core/access/contract.js';
import { type Direction, type Schema, schemaChanges } from './schema-changes.js';

/** A higher role includes the lower ones. -1: no role is needed. */
const rankOf = (role: string | undefined): number => (ROLES as readonly unknown[]).indexOf(role);

interface Content {
  readonly content?: Readonly<Record<string, { readonly schema: Schema }>>;
}
interface Answer extends Content {
  readonly headers?: object;
  readonly 'x-codes'?: readonly string[];
}
export interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Documented>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}
interface Documented {
  readonly 'x-role'?: string;
  readonly parameters: readonly {
    readonly name: string;
    readonly in: string;
    readonly required: boolean;
    readonly schema: Schema;
  }[];
  readonly requestBody?: Content & { readonly required?: boolean };
  readonly responses: Readonly<Record<string, Answer>>;
}

export interface HttpSurface {
  readonly operations: Readonly<Record<string, Operation>>;
  readonly schemas: Readonly<Record<string, Schema>>;
}
interface Operation {
  /** Unset: anyone may call it. */
  readonly role?: string;
  /** Path, query and headers. */
  readonly parameters: Schema;
  /** By media type; for responses, by status and media type. */
  readonly body: Readonly<Record<string, Schema>>;
  readonly needsBody?: boolean;
  readonly answers: Readonly<Record<string, Schema>>;
  readonly headers: readonly string[];
  /** `422 INVALID_INPUT`. */
  readonly problems: readonly string[];
}

export function httpSurface({ paths, components }: OpenApi): HttpSurface {
  const operations = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => [`${method.toUpperCase()} ${path}`, operationOf(operation)]),
  );
  return { operations: Object.fromEntries(operations), schemas: withoutWords(components.schemas) };
}

function operationOf({ 'x-role': role, parameters, requestBody, responses }: Documented): Operation {
  const named = parameters.map((parameter) => ({ ...parameter, key: `${parameter.in} ${parameter.name}` }));
  const answers = Object.entries(responses);
  const contents = answers.flatMap(([status, { content = {}, 'x-codes': codes }]) =>
    codes === undefined ? Object.entries(content).map(([type, { schema }]) => [`${status} ${type}`, schema]) : [],
  );
  return {
    ...(role === undefined ? {} : { role }),
    parameters: withoutWords({
      type: 'object',
      properties: Object.fromEntries(named.map(({ key, schema }) => [key, schema])),
      required: named.filter(({ required }) => required).map(({ key }) => key),
      additionalProperties: false,
    }),
    needsBody: requestBody?.required === true,
    body: withoutWords(
      Object.fromEntries(Object.entries(requestBody?.content ?? {}).map(([type, { schema }]) => [type, schema])),
    ),
    answers: withoutWords(Object.fromEntries(contents)),
    headers: answers.flatMap(([status, { headers = {} }]) => Object.keys(headers).map((name) => `${status} ${name}`)),
    problems: answers.flatMap(([status, { 'x-codes': codes = [] }]) => codes.map((code) => `${status} ${code}`)),
  };
}

/**
 * Schema keywords that are only documentation. Properties with these names are kept, since they are schemas, not
 * strings.
 */
function withoutWords<T>(schema: T): T {
  const isSaid = (key: string, value: unknown): boolean =>
    key === 'examples' || (['description', 'title'].includes(key) && typeof value === 'string');
  return JSON.parse(JSON.stringify(schema, (key, value) => (isSaid(key, value) ? undefined : value))) as T;
}

/** A sentence for each change that breaks a program written for `before`. */
export function httpChanges(before: HttpSurface, now: HttpSurface): string[] {
  return Object.entries(before.operations).flatMap(([name, old]) => {
    const current = now.operations[name];
    if (current === undefined) return [`${name} is gone`];
    const compare = (was: Schema, is: Schema, direction: Direction): string[] =>
      schemaChanges({ schema: was, named: before.schemas }, { schema: is, named: now.schemas }, direction);
    const gone = (was: readonly string[], is: readonly string[]): string[] =>
      was.filter((each) => !is.includes(each)).map((each) => `${each} is gone`);
    const contents = (kind: 'body' | 'answers', direction: Direction): string[] =>
      Object.entries(old[kind]).flatMap(([type, schema]) => {
        const same = current[kind][type];
        const changes = same === undefined ? ['is gone'] : compare(schema, same, direction);
        return changes.map((change) => `${kind === 'body' ? 'body ' : ''}${type}: ${change}`);
      });
    return [
      ...(rankOf(current.role) <= rankOf(old.role) ? [] : [`needs the role ${current.role}, and needed ${old.role}`]),
      ...compare(old.parameters, current.parameters, 'sent'),
      ...contents('body', 'sent'),
      ...contents('answers', 'received'),
      ...gone(old.headers, current.headers),
      ...gone(old.problems, current.problems),
      ...(Object.keys(old.body).length === 0 && current.needsBody === true ? ['needs a body'] : []),
    ].map((change) => `${name}: ${change}`);
  });
}
