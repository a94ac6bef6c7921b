// Scans of an inbox that is slow to read: they read only its end, and still report each pending request once.
import * as fc from 'fast-check';
import { Client } from '../../../../src/app/client/client.js';
import { Instance } from '../../../../src/app/instance.js';
import { MemoryWorld, portsOf } from '../../../../src/app/memory-stores.js';
import { loadConfig } from '../../../../src/base/process/config.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { sealedNotification } from '../../../../src/modules/automation/notifications/contract.js';
import { Watcher } from '../../../../src/modules/automation/notifications/watcher.js';
import { caseCount } from '../../../support/seeds.js';
import { url_env } from './support.js';

/** Without a manager. Each page of the inbox takes a second. */
async function slowFleet() {
  const clock = new ManualClock();
  const ports = portsOf(new MemoryWorld({ clock }));
  const instance = await Instance.open(ports, loadConfig({ MUSTER_LOG_LEVEL: 'silent' }, '/'), 'client');
  const client = new Client(instance, () => instance.close().then(() => ports.close()));
  const [watcher, approvals] = [new Watcher(instance), ports.tasks.approvals.bind(ports.tasks)];
  let read = 0;
  ports.tasks.approvals = async (...page) => {
    const found = await approvals(...page);
    read += found.tasks.length;
    clock.advance(1000);
    return found;
  };
  /** Resolves to the number of requests that it read. */
  const scan = async (): Promise<number> => {
    read = 0;
    await watcher.turn();
    return read;
  };
  const submit = async () => (await client.submit('deploy', {}, { requiresApproval: true })).id;
  return { clock, client, scan, submit };
}

it('reads old requests only now and then', async () => {
  const { clock, client, scan, submit } = await slowFleet();
  for (let i = 0; i < 20; i++) await submit();
  clock.advance(10_000);
  expect([await scan(), await scan()]).toEqual([20, 0]);
  await submit();
  expect(await scan()).toBe(1);
  clock.advance(100_000);
  expect(await scan()).toBe(21);
  await client.close();
});

it('reports each request once, and only while it is pending', async () => {
  const steps = fc.array(fc.constantFrom('submit', 'propose', 'decide', 'wait', 'scan', 'set'), {
    maxLength: 25,
    size: 'max',
  });
  const property = fc.property(steps, async (some) => {
    const { clock, client, scan, submit } = await slowFleet();
    const session = await client.sessions.start('outage');
    const pending = new Map<string, () => Promise<unknown>>();
    const [seen, reported] = [new Set<string>(), [] as string[]];
    for (const [i, step] of [...some, 'set', 'wait', 'wait', 'scan'].entries()) {
      if (step === 'wait') clock.advance(8000);
      else if (step === 'set')
        await client.notifications.set({ name: 'ops', on: ['approval.requested'], url_env, group_ms: 15_000 });
      else if (step === 'decide')
        for (const [id, decide] of [...pending].slice(0, 1)) await decide().then(() => pending.delete(id));
      else if (step === 'scan') {
        await scan();
        for (const { id } of await client.tasks({ capability: 'muster-notify' })) {
          if (seen.has(id)) continue;
          seen.add(id);
          const { items } = sealedNotification.parse((await client.task(id))?.parameters).notification;
          const ids = items.map(({ task, key }) => task ?? key!);
          expect([...pending.keys()]).toEqual(expect.arrayContaining(ids));
          reported.push(...ids);
        }
      } else if (pending.size === 10) continue;
      else if (step === 'submit') {
        const id = await submit();
        pending.set(id, () => client.approve(id));
      } else {
        const { id } = await session.propose({ type: 'modify', target: `db${i}` });
        pending.set(id, () => session.reject(id, 'no'));
      }
    }
    await client.close();
    expect(new Set(reported).size).toBe(reported.length);
    expect(reported).toEqual(expect.arrayContaining([...pending.keys()]));
  });
  await fc.assert(property, { numRuns: caseCount(60) });
});
