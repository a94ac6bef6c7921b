// The sections of a deployment guide: requirements, scripts, images, Compose, Kubernetes and environment variables.
import { loadAll } from 'js-yaml';
import { type GuideSource, type Section, textOf } from './guide-source.js';
import { cell, code } from './review-report.js';

type Fields = Readonly<Record<string, unknown>>;

const maxFiles = 2000;
const maxRows = 300;
const dockerfile = /(?:^|\/)(?:Dockerfile|Containerfile)(?:\.[\w.-]+)?$/;
const composeFile = /(?:^|\/)(?:docker-)?compose(?:\.[\w.-]+)?\.ya?ml$/;
const yamlFile = /\.ya?ml$/;
const script = /\.(?:[cm]?[jt]sx?)$/;
const notRun = /(?:^|\/)(?:node_modules|dist|tests?|__tests__|fixtures?|examples?|bench)\/|\.(?:test|spec|d)\.[^/]+$/;
/** The values of these variables are hidden, even if they are only examples. */
const secret = /PASS|SECRET|TOKEN|KEY|CREDENTIAL/;

export async function deploymentSections(source: GuideSource): Promise<readonly Section[]> {
  return [
    ...requirements(source),
    ...scripts(source),
    ...(await images(source)),
    ...(await compose(source)),
    ...(await kubernetes(source)),
    ...(await variables(source)),
  ];
}

function requirements({ manifest, files }: GuideSource): Section[] {
  const engines = Object.entries(manifest.engines ?? {}).map(([name, version]) => `- ${code(name)} ${code(version)}`);
  const install = files.includes('package-lock.json')
    ? ['- Install packages: `npm ci`']
    : files.includes('yarn.lock')
      ? ['- Install packages: `yarn install --immutable`']
      : files.includes('pnpm-lock.yaml')
        ? ['- Install packages: `pnpm install --frozen-lockfile`']
        : [];
  const lines = [...engines, ...install];
  return lines.length === 0 ? [] : [{ title: 'Requirements', body: lines.join('\n') }];
}

function scripts({ manifest }: GuideSource): Section[] {
  const rows = Object.entries(manifest.scripts ?? {}).map(([name, command]) => [
    code(`npm run ${name}`),
    code(command),
  ]);
  return section('Scripts', ['Command', 'What it runs'], rows);
}

async function images({ checkout, files }: GuideSource): Promise<Section[]> {
  const rows: string[][] = [];
  for (const file of files.filter((name) => dockerfile.test(name))) {
    const text = ((await textOf(checkout, file)) ?? '').replace(/\\\r?\n/g, ' ');
    const all = (word: string): string[] =>
      [...text.matchAll(new RegExp(`^\\s*${word}\\s+(.+)$`, 'gim'))].map(([, value]) => value!.trim());
    const start = [...all('ENTRYPOINT').slice(-1), ...all('CMD').slice(-1)];
    rows.push([file, all('FROM').join(', '), all('EXPOSE').join(', '), start.join(' ')].map(shown));
  }
  return section('Container images', ['File', 'Built from', 'Ports', 'Starts'], rows);
}

async function compose({ checkout, files }: GuideSource): Promise<Section[]> {
  const sections: Section[] = [];
  for (const file of files.filter((name) => composeFile.test(name))) {
    const services = fieldsOf((await documentsOf(checkout, file))[0]?.services);
    const rows = Object.entries(services).map(([name, value]) => {
      const { image, build, ports, depends_on: after } = fieldsOf(value);
      return [
        name,
        textFrom(image ?? build),
        textFrom(ports),
        textFrom(Array.isArray(after) ? after : Object.keys(fieldsOf(after))),
      ].map(shown);
    });
    const [table] = section('', ['Service', 'Image', 'Ports', 'Starts after'], rows);
    if (table !== undefined)
      sections.push({
        title: `Docker Compose: ${code(file)}`,
        body: `Start it with ${code(`docker compose -f ${file} up`)}.\n\n${table.body}`,
      });
  }
  return sections;
}

async function kubernetes({ checkout, files }: GuideSource): Promise<Section[]> {
  const rows: string[][] = [];
  for (const file of files.filter((name) => yamlFile.test(name) && !composeFile.test(name)).slice(0, maxFiles))
    for (const { apiVersion, kind, metadata, spec } of await documentsOf(checkout, file)) {
      if (typeof apiVersion !== 'string' || typeof kind !== 'string') continue;
      const pod = fieldsOf(fieldsOf(fieldsOf(spec).template).spec);
      const containers = Array.isArray(pod.containers)
        ? pod.containers.map((each) => textFrom(fieldsOf(each).image))
        : [];
      rows.push([kind, textFrom(fieldsOf(metadata).name), containers.join(', '), file].map(shown));
    }
  return section('Kubernetes', ['Kind', 'Name', 'Images', 'File'], rows);
}

async function variables({ checkout, files }: GuideSource): Promise<Section[]> {
  const found = new Map<string, { readonly usual: string; readonly file: string }>();
  const add = (name: string, usual: string, file: string): void => {
    const before = found.get(name);
    if (before === undefined || (before.usual === '' && usual !== ''))
      found.set(name, { usual: secret.test(name) ? '' : usual, file: before?.file ?? file });
  };
  const inScript =
    /\bprocess\.env(?:\.([A-Z][A-Z0-9_]*)|\[['"]([A-Z][A-Z0-9_]*)['"]\])(?:\s*(?:\?\?|\|\|)\s*(?:(['"`])([^'"`\n]*)\3|([\d_]+)))?/g;
  const wanted = files.filter(
    (name) =>
      (script.test(name) && !notRun.test(name)) ||
      /(?:^|\/)\.env\.(?:example|sample)$/.test(name) ||
      dockerfile.test(name),
  );
  for (const file of wanted.slice(0, maxFiles)) {
    const text = (await textOf(checkout, file)) ?? '';
    if (script.test(file))
      for (const [, dotted, quoted, , usual, number] of text.matchAll(inScript))
        add((dotted ?? quoted)!, usual ?? number ?? '', file);
    else
      for (const [, name, usual] of text.matchAll(/^(?:ENV\s+)?([A-Z][A-Z0-9_]*)=["']?([^"'\n]*?)["']?$/gm))
        add(name!, usual!, file);
  }
  const rows = [...found]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, { usual, file }]) => [name, usual, file].map(shown));
  return section('Environment variables', ['Name', 'Default or example', 'Where'], rows);
}

function section(title: string, head: readonly string[], rows: readonly (readonly string[])[]): Section[] {
  if (rows.length === 0) return [];
  const lines = [head, head.map(() => '---'), ...rows.slice(0, maxRows)].map((row) => `| ${row.join(' | ')} |`);
  const left = rows.length > maxRows ? [`\n${rows.length - maxRows} more are omitted.`] : [];
  return [{ title, body: [...lines, ...left].join('\n') }];
}

/** The documents in a YAML file. Empty for a template or an invalid file. */
async function documentsOf(checkout: string, file: string): Promise<readonly Fields[]> {
  const text = await textOf(checkout, file);
  if (text === undefined) return [];
  try {
    return loadAll(text).map(fieldsOf);
  } catch {
    return [];
  }
}

const fieldsOf = (value: unknown): Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Fields) : {};
const textFrom = (value: unknown): string =>
  value === undefined || value === null
    ? ''
    : Array.isArray(value)
      ? value.map(textFrom).join(', ')
      : typeof value === 'object'
        ? JSON.stringify(value)
        : String(value);
const shown = (text: string): string => (text === '' ? '' : cell(text) === text ? text : code(text));
