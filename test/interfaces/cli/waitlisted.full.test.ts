// What the CLI says about the published tasks that a cap keeps in RabbitMQ.
// As an administrator: the test sets the cap in the store. The suite of waitlists uses the shipped logins.

import { publish, until, waitlisted } from '../../core/policies/backlog/waitlists.suite.js';
import { world } from '../../support/world.js';
import { environmentOf, muster } from './terminal.js';

it('names the commands that find and cancel a waitlisted task by its id', async () => {
  const w = await world();
  try {
    await w.client.instance.ports.tasks.setCap('capability:job', 1);
    await w.client.submit('job', {}, { delayMs: 3_600_000 });
    await w.manager();
    await publish(w.client, ['late']);
    await until(w.client, () => waitlisted(w.client));

    const shown = await muster(['task', 'show', 'late'], environmentOf(w));
    expect([shown.code, shown.err]).toEqual([3, expect.stringContaining("'muster task cancel --id late --dry-run'")]);
    const preview = await muster(['task', 'cancel', '--id', 'late', '--dry-run'], environmentOf(w));
    expect(preview.out).toContain('1 task would be cancelled');
    expect((await muster(['tenant', 'export', 'acme'], environmentOf(w))).err).toContain("1 tasks of 'acme' exported");

    const { code, err } = await muster(['task', 'cancel', 'late'], environmentOf(w));
    expect([code, err]).toEqual([3, expect.stringContaining("run 'muster task cancel --id late --yes'")]);
    expect((await muster(['task', 'cancel', '--id', 'late', '--yes'], environmentOf(w))).code).toBe(0);
    expect(await w.client.task('late')).toMatchObject({ status: 'cancelled' });
  } finally {
    await w.close();
  }
}, 90_000);
