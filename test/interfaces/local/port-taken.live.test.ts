/**
 * If another program takes a chosen port before the server binds it, the start is retried once with other ports.
 *
 * @isolated It replaces a module.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as ports from '../../../src/interfaces/local/ports.js';
import { startServices } from '../../../src/interfaces/local/services.js';

jest.mock('../../../src/interfaces/local/ports.js', () => ({
  __esModule: true,
  ...jest.requireActual('../../../src/interfaces/local/ports.js'),
}));

it('starts on other ports when one was taken in between', async () => {
  const root = mkdtempSync(join(tmpdir(), 'muster-port-'));
  const guests: Socket[] = [];
  const thief = createServer((guest) => void guests.push(guest));
  const [free] = await ports.freePorts([undefined]);
  await new Promise<void>((resolve) => thief.listen(free, '127.0.0.1', resolve));
  jest.spyOn(ports, 'freePorts').mockImplementationOnce(async (wanted) => wanted.map(() => free!));
  const lines: string[] = [];
  const services = await startServices({
    directory: join(root, 'data'),
    rabbitmq: false,
    log: (line) => lines.push(line),
  });
  try {
    expect(new URL(services.redisUrl!).port).not.toBe(String(free));
    expect(lines).toContainEqual(expect.stringContaining('trying again with other ports'));
  } finally {
    await services.stop();
    thief.close();
    for (const guest of guests) guest.destroy();
    rmSync(root, { recursive: true, force: true });
  }
});
