// Renders the HTML API reference from the OpenAPI document. It has no scripts and loads no other resources.
import { createHash } from 'node:crypto';
import { escapeHtml } from '../../base/html.js';

interface Schema {
  readonly [key: string]: unknown;
}
interface Parameter {
  readonly name: string;
  readonly in: string;
  readonly required: boolean;
  readonly description?: string;
  readonly schema: Schema;
}
interface Operation {
  readonly operationId: string;
  readonly tags: readonly string[];
  readonly summary: string;
  readonly description?: string;
  readonly parameters: readonly Parameter[];
  readonly requestBody?: { readonly content: Readonly<Record<string, { readonly schema: Schema }>> };
  readonly responses: Readonly<Record<string, Response>>;
  readonly 'x-role'?: string;
}
interface Response {
  readonly description: string;
  readonly content?: Readonly<Record<string, { readonly schema: Schema }>>;
}
interface Document {
  readonly info: { readonly title: string; readonly version: string; readonly description: string };
  readonly tags: readonly { readonly name: string; readonly description: string }[];
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

const STYLE = `
:root { color-scheme: light dark; --line: #8884; --soft: #8881; --mark: #2563eb }
body { font: 16px/1.5 system-ui, sans-serif; max-width: 62rem; margin: 0 auto; padding: 1rem }
code, pre { font: 14px/1.45 ui-monospace, monospace }
pre { background: var(--soft); padding: .7rem; overflow-x: auto; border-radius: 6px }
nav ul { columns: 20rem; padding-left: 1.2rem } a { color: var(--mark) }
section.operation { border: 1px solid var(--line); border-radius: 8px; padding: .2rem 1rem; margin: 1rem 0 }
h3 code { font-size: 1rem; overflow-wrap: anywhere } .method { font-weight: 700; margin-right: .5rem }
table { border-collapse: collapse; width: 100% } td, th { text-align: left; vertical-align: top; padding: .25rem .6rem .25rem 0; border-top: 1px solid var(--line); overflow-wrap: anywhere }
.quiet { opacity: .7 }
`;

/** The content-security-policy header: allows only the style sheet above. */
export const REFERENCE_POLICY = `default-src 'none'; style-src 'sha256-${createHash('sha256').update(STYLE).digest('base64')}'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'`;

export function referencePage(openApi: object): string {
  const document = openApi as Document;
  const operations = Object.entries(document.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ path, method: method.toUpperCase(), operation })),
  );
  const { title, version, description } = document.info;
  const tags = document.tags.map(({ name, description: about }) => {
    const own = operations.filter(({ operation }) => operation.tags.includes(name));
    return { name, about, own };
  });
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escapeHtml(title)} HTTP API</title><style>${STYLE}</style></head><body>
<h1>${escapeHtml(title)} HTTP API <span class="quiet">${escapeHtml(version)}</span></h1>
<p>${escapeHtml(description)} The OpenAPI document: <a href="/openapi.json">openapi.json</a>.</p>
<nav>${tags.map(({ name, own }) => `<h4>${escapeHtml(name)}</h4><ul>${own.map(({ path, method, operation }) => `<li><a href="#${escapeHtml(operation.operationId)}">${method} ${escapeHtml(path)}</a></li>`).join('')}</ul>`).join('')}</nav>
${tags.map(({ name, about, own }) => `<h2 id="tag-${escapeHtml(name)}">${escapeHtml(name)}</h2><p>${escapeHtml(about)}</p>${own.map(section).join('')}`).join('\n')}
<h2 id="schemas">Schemas</h2>
${Object.entries(document.components.schemas)
  .map(([name, schema]) => `<h3 id="schema-${escapeHtml(name)}">${escapeHtml(name)}</h3><pre>${linked(schema)}</pre>`)
  .join('\n')}
</body></html>
`;
}

function section({ path, method, operation }: { path: string; method: string; operation: Operation }): string {
  const { operationId, summary, description, parameters, requestBody, responses } = operation;
  const role = operation['x-role'];
  return `<section class="operation" id="${escapeHtml(operationId)}">
<h3><span class="method">${method}</span><code>${escapeHtml(path)}</code></h3>
<p>${escapeHtml(summary)}. ${description === undefined ? '' : escapeHtml(description)} <span class="quiet">${role === undefined ? 'No credentials needed.' : `Role: ${escapeHtml(role)}.`} Operation <code>${escapeHtml(operationId)}</code>.</span></p>
${parameters.length === 0 ? '' : `<table><tr><th>Parameter</th><th>In</th><th>Description</th></tr>${parameters.map(row).join('')}</table>`}
${requestBody === undefined ? '' : contents('Request body', requestBody.content)}
<table><tr><th>Status</th><th>Response</th></tr>${Object.entries(responses)
    .map(
      ([status, given]) =>
        `<tr><td><code>${escapeHtml(status)}</code></td><td>${escapeHtml(given.description)} ${typesOf(given)}</td></tr>`,
    )
    .join('')}</table>
</section>`;
}

function row({ name, in: place, required, description = '', schema }: Parameter): string {
  const must = required ? '' : ' <span class="quiet">optional</span>';
  return `<tr><td><code>${escapeHtml(name)}</code>${must}</td><td>${escapeHtml(place)}</td><td>${escapeHtml(description)} <code class="quiet">${linked(schema, 0)}</code></td></tr>`;
}

function contents(title: string, content: Readonly<Record<string, { readonly schema: Schema }>>): string {
  return Object.entries(content)
    .map(([type, { schema }]) => `<p>${title}, <code>${escapeHtml(type)}</code>:</p><pre>${linked(schema)}</pre>`)
    .join('');
}

function typesOf({ content = {} }: Response): string {
  return Object.entries(content)
    .map(
      ([type, { schema }]) =>
        `<code class="quiet">${escapeHtml(type)}</code> ${'$ref' in schema ? linked(schema, 0) : ''}`,
    )
    .join(', ');
}

/** A schema as JSON. References to other schemas are links. */
function linked(schema: Schema, indent = 2): string {
  return escapeHtml(JSON.stringify(schema, undefined, indent)).replace(
    /&quot;#\/components\/schemas\/(\w+)&quot;/g,
    '<a href="#schema-$1">$1</a>',
  );
}
