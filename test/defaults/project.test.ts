// A process has the level of its code, or else its environment, or else its project. Python runs the same cases.
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { findProjectLevel } from '../../src/base/process/project.js';
import { agent, type Client, capability, connect, type DefaultsLevel } from '../../src/index.js';
import { ManualWorld } from '../../src/interfaces/testing/index.js';
import { serveWorld } from '../../src/interfaces/testing/server/served-world.js';

interface Project {
  /** The text of package.json, by folder. */
  readonly manifests: Readonly<Record<string, string>>;
  readonly encoding?: BufferEncoding;
  readonly cwd?: string;
  readonly program?: string;
  /** The file to which `program` is a symbolic link. */
  readonly target?: string;
  readonly variable?: string;
}

const root = resolve(__dirname, '../..');
const cases = JSON.parse(readFileSync(join(root, 'clients/python/tests/project-cases.json'), 'utf8')) as {
  found: (Project & { name: string; option?: DefaultsLevel; level: DefaultsLevel })[];
  refused: { manifest: string; cause: string }[];
};
const SAFER = { manifests: { '': '{"muster": {"defaults": "0.3"}}' } };

let folder: string;
let restore: () => void;
beforeEach(() => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), 'muster-project-')));
  const cwd = process.cwd();
  const program = process.argv[1]!;
  const variable = process.env.MUSTER_DEFAULTS;
  restore = () => {
    process.chdir(cwd);
    process.argv[1] = program;
    setVariable(variable);
  };
});
afterEach(() => {
  restore();
  rmSync(folder, { recursive: true });
});

function setVariable(value: string | undefined): void {
  if (value === undefined) delete process.env.MUSTER_DEFAULTS;
  else process.env.MUSTER_DEFAULTS = value;
}

function enter({ manifests, encoding, cwd = '', program, target, variable }: Project): void {
  for (const path of [cwd, ...Object.keys(manifests)]) mkdirSync(join(folder, path), { recursive: true });
  for (const [path, text] of Object.entries(manifests))
    writeFileSync(join(folder, path, 'package.json'), text, encoding);
  process.chdir(join(folder, cwd));
  if (target !== undefined) symlinkSync(join(folder, target), join(folder, program!));
  if (program !== undefined) process.argv[1] = join(folder, program);
  setVariable(variable);
}

const work = capability('work').handle(() => 'done');
const open = (defaults?: DefaultsLevel) =>
  connect({ memory: true, signals: false, defaults, settings: { MUSTER_LOG_LEVEL: 'silent' } });

/** The level of a task that an agent without options begins. */
async function levelOfTask(client: Client): Promise<DefaultsLevel> {
  const worker = await agent('worker', work).start(client);
  try {
    const { id } = await client.submit('work', {});
    await client.result(id);
    return (await client.task(id))!.defaults ?? '0.2';
  } finally {
    await worker.stop();
  }
}

it.each(cases.found)('with $name, a task has level $level', async ({ option, level, ...project }) => {
  enter(project);
  const client = await open(option);
  expect(await levelOfTask(client).finally(() => client.close())).toBe(level);
});

it.each(cases.refused)('names the file, and says that its level $cause', async ({ manifest, cause }) => {
  enter({ manifests: { '': manifest } });
  const message = expect.stringMatching(new RegExp(`${folder}/package.json .*${cause}.*; (set|correct) it`, 's'));
  await expect(open()).rejects.toMatchObject({ code: 'INVALID_CONFIG', message });
});

it("a test world has the project's level", async () => {
  enter(SAFER);
  const world = await ManualWorld.open();
  expect(await world.until(levelOfTask(world.client)).finally(() => world.close())).toBe('0.3');
});

it("a client of the project keeps two tenants' names apart", async () => {
  enter(SAFER);
  const client = await open();
  const submit = (tenant: string) => client.submit('work', {}, { tenant, idempotencyKey: 'order-1' });
  const ids = await submit('acme')
    .then(async (first) => [first.id, (await submit('bits')).id])
    .finally(() => client.close());
  expect(new Set(ids).size).toBe(2);
});

it("the API of Python's test world keeps two tenants' names apart", async () => {
  enter(SAFER);
  const failures: string[] = [];
  const world = await serveWorld((message) => failures.push(message));
  const submit = async (tenant: string): Promise<number> => {
    const body = JSON.stringify({ capability: 'work', tenant });
    const headers = { 'content-type': 'application/json', 'idempotency-key': 'order-1' };
    return (await fetch(`${world.url}/api/v1/tasks`, { method: 'POST', headers, body })).status;
  };
  try {
    expect([await submit('acme'), await submit('bits'), ...failures]).toEqual([201, 201]);
  } finally {
    await world.close();
  }
});

it("Muster's own package.json sets no level for the installations that run in its folder", () => {
  expect(findProjectLevel(root)?.file).not.toBe(join(root, 'package.json'));
});
