// If an HTTP agent disconnects between a claim and its response, the task is requeued without using an attempt.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import type { Socket } from 'node:net';
import { Client } from '../../src/app/client/client.js';
import { configOf, openPorts } from '../../src/app/client/connect.js';
import { Instance } from '../../src/app/instance.js';
import type { TaskStore } from '../../src/core/stores.js';
import { eventually } from '../support/eventually.js';
import { serving } from '../support/http.js';
import { HttpAgent } from '../support/http-agent.js';

it('is requeued', async () => {
  const prefix = `t-${randomBytes(6).toString('hex')}`;
  const config = configOf({ settings: { MUSTER_PREFIX: prefix, MUSTER_LOG_LEVEL: 'silent' } });
  const ports = await openPorts(config, 'client', true);
  // A store whose responses to claims are delayed.
  let answer = (): void => undefined;
  const slow = new Promise<void>((resolve) => {
    answer = resolve;
  });
  const tasks = new Proxy(ports.tasks, {
    get(target, name: keyof TaskStore) {
      if (name !== 'claim') return (target[name] as () => unknown).bind(target);
      return async (claim: Parameters<TaskStore['claim']>[0]) => {
        const granted = await target.claim(claim);
        await slow;
        return granted;
      };
    },
  });
  const instance = await Instance.open({ ...ports, tasks }, config, 'client');
  const client = new Client(instance, () => instance.close());
  const rescued: string[] = [];
  instance.emitter.on((record) => {
    if (record.event === 'task.rescued') rescued.push(`${record.task} ${record.cause}`);
  });
  const http = await serving(client);
  try {
    const [ann, bob] = ['ann', 'bob'].map((id) => new HttpAgent(http.api.url, id)) as [HttpAgent, HttpAgent];
    await ann.register(['mill']);
    await bob.register(['mill']);
    const connected = once(http.api.app.server, 'connection') as Promise<[Socket]>;
    const headers = { 'content-type': 'application/json' };
    const polling = request(`${http.api.url}/agents/ann/claim`, { method: 'POST', agent: false, headers });
    polling.on('error', () => undefined);
    polling.end('{"holding":[],"wait_seconds":30}');
    const [socket] = await connected;
    const task = await client.submit('mill', {});
    await eventually(
      () => client.task(task.id),
      (stored) => stored?.status === 'running',
    );
    polling.destroy();
    if (!socket.destroyed) await once(socket, 'close');
    answer();
    const held = await bob.one();
    expect(held).toMatchObject({ id: task.id, attempt: 2 });
    await bob.say('complete', held);
    await client.outcome(task);
    expect(await client.task(task.id)).toMatchObject({ failed_attempts: 0, lost_attempts: 0 });
    expect(rescued).toEqual([`${task.id} handed_back`]);
  } finally {
    await http.stop();
    await client.close();
    await ports.close();
  }
});
