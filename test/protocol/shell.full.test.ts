// Runs the shell scripts that docs/integrations/protocol.md quotes, with amqp-tools.

import { malformedQueue } from '../../src/base/bus/topology.js';
import { capability } from '../../src/index.js';
import { eventually } from '../support/eventually.js';
import { describeUnless } from '../support/skip.js';
import { Foreign, missing } from './foreign.js';

jest.setTimeout(180_000);

const describeIf = describeUnless(missing('amqp-tools'));
const size = capability('size').handle((input) => ({ fields: Object.keys(input as object).length }));

describeIf('a shell script', () => {
  let foreign: Foreign;
  beforeEach(async () => {
    foreign = await Foreign.open();
  });
  afterEach(() => foreign.close());

  const outcomeOf = async (id: string) => {
    await eventually(
      () => foreign.client.task(id),
      (task) => task !== undefined,
      { withinMs: 60_000 },
    );
    return foreign.client.outcome(id);
  };

  it('publishes a task that an SDK agent runs, once however often it is published', async () => {
    await foreign.close();
    foreign = await Foreign.deployed();
    await foreign.join('sdk', size);
    for (let n = 0; n < 3; n++) {
      expect(await foreign.run('publish_task.sh', ['from-shell', 'size', '{"a":1,"b":2}'])).toMatchObject({ code: 0 });
    }
    expect(await outcomeOf('from-shell')).toMatchObject({ status: 'completed', attempt: 1, output: { fields: 2 } });
  });

  it('publishes an unreadable message, and reads it back from the dead-letter queue byte for byte', async () => {
    await foreign.join('sdk', size);
    const bytes = '{"capability": "size", "parameters": {"a": 1}, "priority": ["?"], "id": "odd"}';
    const target = ['--exchange', `${foreign.prefix}.task`, '--routing-key', 'task.size.p2', '--body', bytes];
    expect(await foreign.exec('amqp-publish', ['--url', foreign.amqpUrl, ...target])).toMatchObject({ code: 0 });
    const queue = malformedQueue(foreign.prefix);
    const got = await eventually(
      () => foreign.exec('amqp-get', ['--url', foreign.amqpUrl, '--queue', queue]),
      ({ code }) => code === 0,
      { everyMs: 200, withinMs: 60_000 },
    );
    expect(got.out).toBe(bytes);
  });
});
