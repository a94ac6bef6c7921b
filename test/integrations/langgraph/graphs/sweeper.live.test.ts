// Graph state is deleted with its task, or after the retention period.
import { capability } from '../../../../src/core/worker/capability.js';
import { eventually } from '../../../support/eventually.js';
import { world } from '../../../support/world.js';

it("deletes a task's state with the task, and standalone state independently", async () => {
  const w = await world({ settings: { MUSTER_RETENTION_MS: 1000 } });
  try {
    await w.manager();
    const { graphs } = w.client.instance.ports;
    const put = (thread: string) =>
      graphs.put({ thread, namespace: '', id: '1' }, { text: 'x', uses: ['a 1'], values: { 'a 1': 'x' } });
    let go = (): void => undefined;
    const waits = new Promise<void>((resolve) => {
      go = resolve;
    });
    let stored = (): void => undefined;
    const both = new Promise<void>((resolve) => {
      stored = resolve;
    });
    const begun = capability('work').handle(async (_, context) => {
      await graphs.open(context.id, 'review 1', context.token);
      await put(context.id);
      await put('talk');
      stored();
      await waits;
    });
    await w.join('worker', begun);
    const task = await w.client.submit('work', {});
    await both;
    await eventually(
      () => graphs.threads(0, 10),
      (threads) => threads.length === 1,
    );
    expect(await graphs.threads(0, 10)).toEqual([task.id]);
    go();
    await w.client.result(task);
    await eventually(
      () => w.redis.keys(`${w.prefix}:graph*`),
      (keys) => keys.length === 0,
    );
  } finally {
    await w.close();
  }
});
