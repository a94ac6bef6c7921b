// A Python agent serves requests, and listens to topics, messages and votes.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { example } from '../manual/blocks.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { type World, world } from '../support/world.js';
import { killPythons, type PythonProcess, ROOT, runPython, startAgent } from './support.js';

const ID = 'ops/talker';
const folder = mkdtempSync(join(tmpdir(), 'muster-talker-'));
const go = join(folder, 'go');
let fleet: World;
let http: Caller;
let python: PythonProcess;

const start = () => startAgent('talker.py', { api: http.api.url, env: { GO: go } });
const failureOf = (action: string, input?: unknown) =>
  fleet.client.ask(ID, action, input).then(({ error }) => error?.code);

beforeAll(async () => {
  fleet = await world({ settings: { MUSTER_MAX_HOPS: 3 } });
  await fleet.manager();
  http = await serving(await fleet.connect('api'));
  python = await start();
});
afterAll(async () => {
  await killPythons();
  await http.stop();
  await fleet.close();
  rmSync(folder, { recursive: true });
});

it('runs the example', async () => {
  const output = await runPython([join(ROOT, 'examples/python/team.py')], { api: http.api.url });
  expect(output).toBe(example('integrations/python', '2.5 hours'));
});

it('answers requests with its capabilities', async () => {
  const { client } = fleet;
  expect(await client.request('any', 'double', { number: 2 })).toEqual({ doubled: 4, requester: client.instance.id });
  expect(await failureOf('double', { number: -1 })).toBe('NEGATIVE');
  expect(await failureOf('double', { number: 'x' })).toBe('INVALID_INPUT');
  expect(await failureOf('spend')).toBe('NOT_SUPPORTED');
  expect(await failureOf('huge')).toBe('PAYLOAD_TOO_LARGE');
  expect(await client.request(ID, 'recurse')).toBe(3);
});

it('gives the tasks that it submits for a request the priority of the request, unless they state their own', async () => {
  const { client } = fleet;
  const ids = (await client.request(ID, 'delegate', {}, { priority: 'P0' })) as string[];
  expect(await Promise.all(ids.map(async (id) => (await client.task(id))!.priority))).toEqual(['P0', 'P3']);
});

it('cancels a request at its timeout', async () => {
  const asked = fleet.client.request(ID, 'hold', { name: 'late' }, { timeoutMs: 1000 });
  await expect(asked).rejects.toThrow();
  await python.printed('cancelled late');
});

it('has a synchronous client', async () => {
  const program = `
from muster import Client
from muster.errors import NoAgentAvailable
with Client() as client:
    print(client.gather(["${ID}", "absent"], "double", {"number": 1}).silent)
    client.broadcast("hold", {"name": "everyone"})
    thread = client.threads.open("s")
    client.threads.send(thread, "hello")
    print([message.text for message in client.threads.messages(thread)])
    print(client.votes.result(client.votes.open("agree", voters=["${ID}"])).ballots["${ID}"].choice)
    print(client.votes.result(client.votes.open('{"action":"agree"}', voters=["${ID}"])).action)
    try:
        client.request("nobody", "double")
    except NoAgentAvailable:
        print("nobody")`;
  expect(await runPython(['-c', program], { api: http.api.url })).toBe("['absent']\n['hello']\nyes\nagree\nnobody\n");
  await python.printed('holding everyone');
});

it('replies to messages and votes, and is not blocked by one that it leaves open', async () => {
  const { threads, votes } = fleet.client;
  const thread = await threads.open('Release', { with: [ID] });
  await thread.send('poison');
  await thread.send('ready?');
  const messages = await eventually(
    () => thread.messages(),
    (all) => all[1]!.read_by.length > 0,
  );
  expect(messages).toMatchObject([{ read_by: [] }, { read_by: [{ by: ID }] }, { from: ID, text: 'READY?' }]);

  await votes.open('pass', { voters: [ID] });
  await python.printed('asked pass');
  expect((await votes.result(await votes.open('disagree', { voters: [ID] }))).decision).toBe('rejected');
  expect(python.stdout.match(/asked pass/g)).toHaveLength(1);
});

it("receives Muster's own events", async () => {
  const task = await fleet.client.submit('double', { number: 1 });
  expect(await fleet.client.result(task)).toEqual({ doubled: 2, requester: null });
  await python.printed(`completed ${task.id}`);
  await python.printed(`created ${task.id}`);
  await python.printed(`agent.task.assigned ${task.id}`);
});

it('does not pass a handler the events of its former pattern', async () => {
  const program = `
import asyncio
from muster import Agent, Event
async def main():
    for pattern in ("old.*", "new.#.done"):
        agent, heard = Agent("changed"), asyncio.Event()
        @agent.on(pattern)
        async def listen(event: Event[None]):
            print(event.topic)
            heard.set()
        async with agent:
            if pattern != "old.*":
                await agent.client.publish("old.one")
                await agent.client.publish("new.done")
                await heard.wait()
asyncio.run(main())`;
  expect(await runPython(['-c', program], { api: http.api.url })).toBe('new.done\n');
});

it('finishes its requests on SIGTERM, and declines new ones', async () => {
  const running = fleet.client.request(ID, 'slow_stop');
  await python.printed('slow stop began');
  python.signal('SIGTERM');
  await python.printed('is draining');
  await expect(fleet.client.request(ID, 'double', { number: 1 })).rejects.toThrow('it is stopping');
  writeFileSync(go, '');
  expect(await running).toBe('finished');
  expect(await python.exited).toBe(0);
});

// Last, because the killed process stays registered until its lease expires, and would get the requests to its id.
it('gets an event again after a failure, and those published while it was down', async () => {
  python = await start();
  const worked: unknown[] = [];
  await fleet.client.subscribe('worked', ({ data, by }) => void worked.push([data, by]));
  await fleet.client.publish('job.new', { number: 1 });
  await eventually(() => worked.length, Boolean);
  await python.kill();
  await fleet.client.publish('job.new', { number: 3 });
  python = await start();
  await eventually(
    () => worked,
    (all) => all.some((each) => (each as unknown[])[0] === 3),
  );
  expect(worked[0]).toEqual([1, ID]);
});
