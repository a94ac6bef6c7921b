// Each rule of scripts/lint/ reports a violation. `npm run lint` shows that the checkout itself has none.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

const { violations } = require('../../scripts/lint.cjs') as { violations(folder: string): string[] };
const lintSize = require('../../scripts/lint/size.cjs') as (tree: object) => Record<string, string[]>;

const IMPORTS = [
  "import { a } from '../cli/a.js';",
  "import {\n  a,\n  type B,\n} from '../cli/a.js';",
  "import type {\n  A,\n} from '../cli/a.js';",
  "import '../cli/a.js';",
  "export type { A } from '../cli/a.js';",
  "const { a } = await import('../cli/a.js');",
  "const { a } = require('../cli/a.js');",
  "type A = typeof import('../cli/a.js');",
];

const FILES = {
  ...Object.fromEntries(IMPORTS.map((text, i) => [`src/interfaces/api/import-${i}.ts`, text])),
  'src/unknown/a.ts': "import '../interfaces/local/a.js';",
  'src/modules/unknown/a.ts': 'export default new Error(process.env.A + Date.now());',
  'src/modules/database/a.ts': "import type { A } from '../../app/instance.js';",
  'src/core/policies/limits/rules.ts':
    "import 'node:fs';\nimport '../../tasks/a.js';\nimport type { A } from '../../../app/instance.js';\nawait a;",
  'src/core/queue/a.ts': "import type { A } from '../policies/limits/rules.js';\nimport './b.js';",
  'src/core/queue/b.ts': "import type { A } from './a.js';",
  'src/core/queue/a.lua':
    '-- @include core/policies/limits/a\n-- @hook unused(id)\nf(KEY.using, task.weight, lazy.wait_queues, is_full, task.state)',
  'src/core/policies/limits/keys.ts':
    "export const limitKeys = {\n  using: key('a'),\n};\nexport const limitFields = { weight: text('w') };",
  'src/core/policies/limits/hooks.lua':
    '-- @lazy wait-queues\nlocal function is_full() end\nfunction hooks.misspelt() end',
  'src/integrations/ai/a.ts': "import '../../core/worker/a.js';\nimport '../../core/adapter/trials.js';",
  'src/integrations/chat/conversations/a.ts':
    "import type { A } from '../../../app/instance.js';\nclient.instance;\nconst { instance } = context.client;",
  'src/core/ports/client.ts': "import type { A } from '../../app/client/client.js';",
  'src/app/client/client.ts': "import type { A } from '../../core/worker/b.js';",
  'src/core/worker/b.ts': "import type { A } from '../ports/client.js';",
  'src/integrations/changes/a.ts': "import type { A } from '../../app/agent/agent.js';",
  'src/core/policies/locks/a.lua': "redis.call('SCAN', ARGV[2])",
  'src/core/policies/keys.ts': "export const TASK = defineHash('TASK', { a: text('a'), ...limitFields });",
  'scripts/lint/size-limits.json': JSON.stringify({
    codeTokens: { limit: 10, reason: 'a' },
    kernelTokens: { limit: 1, reason: 'a' },
    taskFields: { limit: 1, reason: 'a' },
  }),
  'clients/python/src/muster/_a.py': 'from .sub._b import b',
  'clients/python/src/muster/sub/_b.py': 'def b():\n    from .. import _c',
  'clients/python/src/muster/_c.py': 'if TYPE_CHECKING:\n    from ._a import A',
  'samples/package.json': '{"peerDependencies": {"muster": "*"}}',
  'samples/src/b.ts': "import { c } from './c.js';",
  'samples/src/c.ts': "const { b } = require('./b.js');",
  'samples/src/a.ts': "import '../../src/index.js';\nimport 'muster/dist/a.js';\nclient.instance;",
  'src/app/b.ts': '// See moved.ts, unknown/a.ts and queue/gone.lua.',
  'src/app/a.ts': "import '../../samples/src/a.js';\nrequire('#samples');",
  'test/a.test.ts': "it('exists', f);",
  'test/new.live.test.ts': "import { world } from './support/world.js';\nworld();",
  'test/support/administrators.txt': 'test/a.test.ts',
  'README.md': '[a](gone.md) [b](CHANGELOG.md#gone) `src/gone.ts`\n- `test/a.test.ts` "is gone"',
  'CHANGELOG.md': '',
  'CONTRIBUTING.md': '',
  'SECURITY.md': '',
  'docs/README.md': '',
  'docs/internals/architecture.md': '',
  'docs/internals/dependencies.md': '| `removed` | |',
  'package.json': '{"exports": {".": ""}, "dependencies": {"added": "1"}, "devDependencies": {"@a/b": "1", "c": "1"}}',
  'scripts/install/build-packages.json': '[]',
  'scripts/build/a.cjs': "require('c');",
  'examples/a.mjs': "import { a } from '@a/b/c';",
  'package-lock.json': '{"packages": {"a": {"resolved": "x", "optionalDependencies": {"a-darwin": "1"}}}}',
  '.npmrc': 'registry = x',
  'site/package.json': '{"dependencies": {"generator": "1"}}',
  'site/package-lock.json': '{"packages": {"b": {"resolved": "x", "optionalDependencies": {"b-darwin": "1"}}}}',
  'site/.npmrc': '',
};

const folder = mkdtempSync(join(tmpdir(), 'muster-lint-'));
let messages: string[];

beforeAll(() => {
  for (const [file, text] of Object.entries(FILES)) {
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), text);
  }
  messages = violations(folder);
});
afterAll(() => rmSync(folder, { recursive: true }));

it.each([
  ['later layer', IMPORTS.map((_, i) => `api/import-${i}.ts -> interfaces/cli/a.ts`)],
  ['import must resolve', ['unknown/a.ts -> interfaces/local/a.ts']],
  ['position in LAYERS', [' unknown is not listed', 'modules/unknown is not listed']],
  ['core may import only', ['core/policies/limits/rules.ts -> app/instance.ts']],
  ['later layer', ['core/policies/limits/rules.ts -> core/tasks/a.ts']],
  ['include a policy', ['queue/a.ts -> core/policies/limits/rules.ts', 'queue/a.lua -> core/policies/limits/a.lua']],
  ['functions of a policy', ['KEY.using', 'task.weight', 'lazy.wait_queues', 'is_full']],
  ['exactly the hooks', ['misspelt is not listed', 'unused is listed']],
  ['kernel may not form a cycle', ['core/queue/a.ts', 'core/queue/b.ts']],
  ['later layer', ['integrations/changes/a.ts -> app/agent/agent.ts']],
  ['later layer', ['conversations/a.ts -> app/instance.ts']],
  ['import the instance', ['conversations/a.ts -> app/instance.ts']],
  ['use client.instance', ['a.ts: .instance', 'a.ts: { instance } = context.client']],
  ['close a cycle', ['core/ports/client.ts -> app/client/client.ts']],
  ['module may not import', ['modules/database/a.ts -> app/instance.ts']],
  ['from the runtime only', ['ai/a.ts -> core/worker/a.ts', 'ai/a.ts -> core/adapter/trials.ts']],
  ['local servers', ['unknown/a.ts']],
  ['only public entry points', ['a.ts -> src/index.js', 'a.ts -> muster/dist/a.js']],
  ['internal members', ['samples/src/a.ts: .instance']],
  ['reach the samples', ['src/app/a.ts -> samples/src/a.js', 'src/app/a.ts -> #samples']],
  ['cycle of types', ['core/queue/a.ts core/queue/b.ts is not listed']],
  ['cycle of values', ['b.ts c.ts']],
  ['in a cycle', ['_a _c sub/_b is not listed']],
  ['must be pure', ['node:fs', 'await']],
  ['time and random numbers', ['Date.now']],
  ['environment', ['process.env']],
  ['error table', ['new Error(']],
  ['named exports', ['export default']],
  ['with a comment', ['src/unknown/a.ts', 'a.lua']],
  ['only files that exist', ['src/app/b.ts: moved.ts\n  src/app/b.ts: queue/gone.lua']],
  ['scan or flush', ['a.lua']],
  ['Format Lua', ['a.lua']],
  ['Decode ARGV', ['a.lua']],
  ['DeployedWorld', ['new.live.test.ts is not listed', 'a.test.ts is listed']],
  ['Raising a limit needs a reason', ['exceeds the limit of 10', 'taskFields: 2 exceeds the limit of 1']],
  ['Links', ['gone.md', 'CHANGELOG.md#gone']],
  ['page names', ['src/gone.ts']],
  ['page cites', ['is gone']],
  ['reachable', ['SECURITY.md']],
  ['list every page', ['architecture.md is not listed']],
  ['name every folder', ['src/unknown/']],
  ['list every package', ['added is not listed', 'generator is not listed', 'removed is listed']],
  ['the build and the examples', ['scripts/build/a.cjs: c', 'examples/a.mjs: @a/b']],
  ['optional dependency', ['a-darwin', 'b-darwin']],
  ['choice of a registry', ['package-lock.json: a', 'site/package-lock.json: b', '.npmrc']],
])('the rule about "%s" names the violations', (rule, places) => {
  const message = messages.find((text) => text.split('\n')[0]!.includes(rule));
  for (const place of places) expect(message).toContain(place);
});

describe('the limits on size', () => {
  const KEYS = "export const TASK = defineHash('TASK', {});";
  const TOKENS_OF_KEYS = 12;

  /** The violations of a checkout whose src/ has this file, which may have `tokens` tokens. */
  function exceeded(name: string, text: string, tokens: number, reason = 'a'): string[] {
    const limits = {
      codeTokens: { limit: TOKENS_OF_KEYS + tokens, reason },
      kernelTokens: { limit: 0, reason: 'a' },
      taskFields: { limit: 0, reason: 'a' },
    };
    const sources = { 'src/core/policies/keys.ts': KEYS, [`src/${name}`]: text };
    const files: Record<string, string> = { ...sources, 'scripts/lint/size-limits.json': JSON.stringify(limits) };
    const filesIn = (folder: string) => Object.keys(sources).filter((path) => path.startsWith(folder));
    return Object.values(lintSize({ files: filesIn, read: (path: string) => files[path] })).flat();
  }

  it.each([
    ['a.ts', 'let a: B = 1;', 7],
    ['a.ts', '// a b\n/** c */\nlet   a:\n\n B = /* d */ 1;', 7],
    ['a.ts', "f('// a', /[/*] b/);", 7],
    ['a.tsx', '<a>\n  <b />\n</a>;', 12],
    ['a.lua', 'local a = b .. 1.5e-3 ~= c', 8],
    ['a.lua', '-- a b\n--[==[ c ]]\nd ]==]\nreturn  e -- f', 2],
    ['a.lua', "f('-- a \\' b', [[c -- d]], ...)", 8],
  ])('counts the tokens of %s: %j', (name, text, tokens) => {
    expect(exceeded(name, text, tokens)).toEqual([]);
    expect(exceeded(name, text, tokens - 1)).toHaveLength(1);
  });

  it.each<[string, Record<string, string>]>([
    [
      'commands',
      { 'docs/reference/cli.md': '## Commands\n### `muster up`\nSee `muster a`.\n### `muster task why <id>`' },
    ],
    ['settings', { 'docs/reference/settings.md': '| Variable |\n| `AMQP_URL` | `A` |\n| `MUSTER_PREFIX` | |' }],
    ['errorCodes', { 'docs/errors.md': '| <a id="a"></a>`A` |\n| <a id="b"></a>`B` |\n| `reason` |' }],
    [
      'exports',
      {
        'package.json': '{"exports": {".": {"types": "./dist/index.d.ts"}, "./package.json": "./package.json"}}',
        'src/index.ts': "import { a } from './a.js';\nexport type { B } from './b.js';\nexport function c() {}",
      },
    ],
  ])('counts the %s', (name, sources) => {
    const limits = JSON.stringify({ [name]: { limit: 1, reason: 'a' } });
    const read = (path: string) => (path.endsWith('size-limits.json') ? limits : sources[path]);
    expect(Object.values(lintSize({ read })).flat()).toEqual([`${name}: 2 exceeds the limit of 1`]);
  });

  it('refuses a limit without a reason', () => {
    expect(exceeded('a.ts', '', 0, '')).toEqual(['codeTokens: the limit has no reason']);
  });
});
