// The watermark on a Redis that hides its memory from scripts, or reports no limit.
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Services, startServices } from '../../../src/interfaces/local/services.js';
import { environmentOf, json } from '../../interfaces/cli/terminal.js';
import { eventually } from '../../support/eventually.js';
import { TcpProxy } from '../../support/tcp-proxy.js';
import { type World, world } from '../../support/world.js';

const LIMIT = 40_000_000;

let services: Services;
let proxy: TcpProxy;
let w: World;
beforeAll(async () => {
  services = await startServices({ directory: mkdtempSync(join(tmpdir(), 'muster-redis-')), rabbitmq: false });
  // An ACL cannot forbid a command in scripts alone. Scripts quote its name, and plain commands do not.
  const hide = (chunk: Buffer) => Buffer.from(chunk.toString('latin1').replaceAll("'INFO'", "'NONE'"), 'latin1');
  proxy = await TcpProxy.start(services.redisUrl!, hide);
}, 120_000);
afterAll(async () => {
  await proxy.stop();
  await services.stop();
});
afterEach(async () => {
  await w.redis.config('SET', 'maxmemory', 0);
  await w.close();
});

const submit = (): Promise<string> =>
  w.client.submit('later', 1, { notBefore: new Date(Date.now() + 3_600_000) }).then(
    () => 'accepted',
    ({ message }: Error) => message,
  );

it.each([
  ['scripts may not call INFO', true, LIMIT, {}],
  ['Redis reports no limit', false, 0, { MUSTER_REDIS_MAX_MEMORY: LIMIT }],
  ['both hold', true, 0, { MUSTER_REDIS_MAX_MEMORY: LIMIT }],
])(
  'refuses new work above the watermark, and only there, if %s',
  async (_, isHidden, maxmemory, settings) => {
    w = await world({ redisUrl: isHidden ? proxy.url : services.redisUrl });
    await w.redis.script('FLUSH');
    await w.redis.config('SET', 'maxmemory', maxmemory);
    await w.manager(settings);
    expect(await submit()).toBe('accepted');

    await w.redis.setrange(`${w.prefix}:ballast`, LIMIT, 'x');
    await eventually(submit, (outcome) => /out of memory.* of 38\.1 MiB/.test(outcome));
    const { findings } = (await json(['doctor'], environmentOf(w))).document;
    expect(findings).toContainEqual(expect.objectContaining({ check: 'store memory', level: 'warning' }));
    expect(JSON.stringify(findings).includes('scripts may not call INFO')).toBe(isHidden);

    await w.redis.del(`${w.prefix}:ballast`);
    await eventually(submit, (outcome) => outcome === 'accepted');
  },
  60_000,
);
