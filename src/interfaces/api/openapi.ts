// Generates the OpenAPI 3.1 document from the server's routes and schemas.

import { z } from 'zod';
import { SSE_TYPE } from '../../base/net/sse.js';
import { mapValues } from '../../base/objects.js';
import { REQUEST_SCHEMAS, RESPONSE_SCHEMAS } from '../../base/validation/named-schemas.js';
import { documentAliases } from '../../base/wire/document.js';
import { FEATURES } from '../operations/catalog.js';
import { commonErrors, PROBLEM_TYPE, problem, statusOf } from './problem.js';
import type { ResponseSpec, Route } from './route.js';

type Json = Record<string, unknown>;
const DIALECT = { target: 'draft-2020-12', uri: (id: string) => `#/components/schemas/${id}` } as const;
const RATE_HEADERS = ['ratelimit-limit', 'ratelimit-remaining', 'ratelimit-reset'] as const;

/** Tags of handwritten routes. The tags of operations are in src/interfaces/operations/catalog.ts. */
const HTTP_TAGS: Readonly<Record<string, string>> = {
  access: 'Authentication and permissions.',
  mcp: 'Exposed capabilities as tools of the Model Context Protocol.',
  requests: 'Direct requests to agents. They are not stored.',
  a2a: 'Exposed capabilities as agents of the Agent2Agent protocol.',
  events: 'Live events from the fleet.',
  health: 'Health and metrics of this process, and the description of this API.',
};

/** The tags with their descriptions, in the order of the routes. */
function tagsOf(routes: readonly Route[]): Json[] {
  const about = { ...HTTP_TAGS, ...Object.fromEntries(FEATURES.map((feature) => [feature.tag, feature.about])) };
  return [...new Set(routes.map(({ tag }) => tag))].map((name) => ({ name, description: about[name] }));
}

/** `version`: the version of Muster. */
export function openApi(routes: readonly Route[], version: string): Json {
  const paths: Record<string, Json> = {};
  for (const route of routes) {
    paths[route.path] ??= {};
    paths[route.path]![route.method.toLowerCase()] = operationOf(route);
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Muster',
      version,
      description:
        'A message bus for fleets of agents. The header muster-agent names the agent that a call acts for, and muster-call makes a write of its task take effect once. Guide: docs/integrations/http.md. Errors: docs/errors.md.',
      license: { name: 'MIT', identifier: 'MIT' },
    },
    servers: [{ url: 'http://127.0.0.1:8009', description: 'The default address of `muster up` and `muster api`.' }],
    security: [{ bearer: [] }],
    tags: tagsOf(routes),
    paths,
    components: {
      schemas: documentAliases({ ...named(REQUEST_SCHEMAS, 'input'), ...named(RESPONSE_SCHEMAS, 'output') }),
      securitySchemes: {
        bearer: {
          type: 'http',
          scheme: 'bearer',
          description:
            'An API key or a signed token. Not required if the API listens on loopback outside production, and the installation has neither keys nor OIDC.',
        },
      },
    },
  };
}

function operationOf(route: Route): Json {
  const { id, tag, summary, description, role, body, bodyType } = route;
  const content = bodyType ?? 'application/json';
  return {
    operationId: id,
    tags: [tag],
    summary,
    description,
    ...(role === 'anyone' ? { security: [] } : { 'x-role': role, 'x-scoped': route.scope !== undefined }),
    parameters: parametersOf(route),
    ...(body === undefined && bodyType === undefined
      ? {}
      : {
          requestBody: {
            required: body?.safeParse({}).success !== true,
            content: { [content]: { schema: body === undefined ? { type: 'string' } : reference(body, 'input') } },
          },
        }),
    responses: responsesOf(route),
  };
}

function parametersOf({ params, query, headers = {} }: Route): Json[] {
  const listed = (schema: z.ZodObject | undefined, place: 'path' | 'query'): Json[] => {
    if (schema === undefined) return [];
    const { properties = {}, required = [] } = bare(schema, 'input') as {
      properties?: Record<string, Json>;
      required?: string[];
    };
    return Object.entries(properties).map(([name, { description, ...rest }]) => ({
      name,
      in: place,
      required: place === 'path' || required.includes(name),
      description,
      schema: rest,
      // No `style` or `explode`: the default repeats the parameter for a list, as the server expects.
    }));
  };
  return [
    ...listed(params, 'path'),
    ...listed(query, 'query'),
    ...Object.entries(headers).map(([name, description]) => ({
      name,
      in: 'header',
      required: false,
      description,
      schema: { type: 'string', minLength: 1, maxLength: 256 },
    })),
  ];
}

function responsesOf(route: Route): Json {
  const responses: Record<string, Json> = {};
  for (const [status, spec] of Object.entries(route.responses)) responses[status] = responseOf(spec, route);
  const codes = Map.groupBy(new Set([...commonErrors(route), ...(route.errors ?? [])]), (code) => statusOf(code));
  for (const [status, names] of [...codes].sort(([a], [b]) => a - b)) {
    const error = { [PROBLEM_TYPE]: { schema: reference(problem, 'output') } };
    const before = responses[status] as { description: string; content?: Json } | undefined;
    const listed = `\`${names.join('`, `')}\``;
    responses[status] = {
      ...before,
      description: before === undefined ? listed : `${before.description} Or: ${listed}.`,
      'x-codes': names,
      content: { ...before?.content, ...error },
    };
  }
  return responses;
}

function responseOf({ description, schema, content, mayStream, headers = {} }: ResponseSpec, { role }: Route): Json {
  const all = {
    ...headers,
    ...(role === 'anyone' ? {} : Object.fromEntries(RATE_HEADERS.map((name) => [name, RATE_DESCRIPTIONS[name]]))),
  };
  const type = content ?? 'application/json';
  const media = { schema: schema === undefined ? schemaOfType(type) : reference(schema, 'output') };
  return {
    description,
    ...(Object.keys(all).length === 0
      ? {}
      : {
          headers: mapValues(all, (text) => ({ description: text, schema: { type: 'string' } })),
        }),
    ...(schema === undefined && content === undefined
      ? {}
      : { content: { [type]: media, ...(mayStream && { [SSE_TYPE]: { schema: schemaOfType(SSE_TYPE) } }) } }),
  };
}

/**
 * The schema of a response that has only a content type: any JSON object, or text. Events have no type, because some
 * tools apply the schema to the whole stream, and others to each parsed event.
 */
const schemaOfType = (type: string): Json =>
  type === SSE_TYPE ? {} : { type: type === 'application/json' ? 'object' : 'string' };

const RATE_DESCRIPTIONS: Readonly<Record<(typeof RATE_HEADERS)[number], string>> = {
  'ratelimit-limit': 'Requests per minute allowed for this caller.',
  'ratelimit-remaining': 'Requests remaining in the current window.',
  'ratelimit-reset': 'Seconds until the window resets.',
};

function named(registry: typeof REQUEST_SCHEMAS, io: 'input' | 'output'): Record<string, Json> {
  const { schemas } = z.toJSONSchema(registry, { ...DIALECT, io });
  const all = Object.entries(schemas).map(([id, schema]) => [id, stripped(schema as Json)] as const);
  // Sorted by name, so that the document does not depend on the order in which modules are loaded.
  return Object.fromEntries(all.sort(([a], [b]) => (a < b ? -1 : 1)));
}

function reference(schema: z.ZodType, io: 'input' | 'output'): Json {
  const id = (io === 'input' ? REQUEST_SCHEMAS : RESPONSE_SCHEMAS).get(schema)?.id;
  return id === undefined ? bare(schema, io) : { $ref: `#/components/schemas/${id}` };
}

function bare(schema: z.ZodType, io: 'input' | 'output'): Json {
  return stripped(z.toJSONSchema(schema, { target: DIALECT.target, io }) as Json);
}

/** Removes redundant keywords: the document declares the dialect once, and ids are component names. */
function stripped({ $schema: _, $id: __, id: ___, ...rest }: Json): Json {
  return rest;
}
