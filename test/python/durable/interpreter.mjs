// The TypeScript counterpart of agents/interpreter.py.
import { setTimeout as delay } from 'node:timers/promises';
import { agent, capability, connect, workflow } from 'muster';

class Broken extends Error {}
const failures = new Map();

function interpret(root, context, flow) {
  const order = [];
  const report = (what, value) => console.log(JSON.stringify({ id: (flow ?? context).id, what, value }));

  async function code({ name, emits, hangs, ms = 0, fails = 0 }, key) {
    report('run', name);
    report('key', key);
    if (emits) await context.emit(name);
    await delay(hangs && process.env.HANG ? 3_600_000 : ms);
    failures.set(key, (failures.get(key) ?? 0) + 1);
    if (failures.get(key) <= fails) throw new Broken(`${name} is broken`);
    return name;
  }

  async function run(node) {
    const { op, of: parts } = node;
    if (op === 'seq') {
      const results = [];
      for (const each of parts) results.push(await run(each));
      return results;
    }
    if (op === 'all' || op === 'race') return Promise[op](parts.map(run));
    if (op === 'try')
      return run(parts[0]).catch((error) => (error instanceof Broken ? run(parts[1]) : Promise.reject(error)));
    if (op === 'lock') return context.lock(node.name, () => run(parts[0]));
    const result = await leaf(node);
    order.push(node.name);
    report('order', order);
    return result;
  }

  async function leaf(node) {
    const { op, name, ms: expiresMs, capability = 'echo', input = name } = node;
    const undo = node.undo && ((result) => report('undo', result));
    if (op === 'throw') throw new Broken(name);
    if (op === 'sleep') return (flow ?? context).sleep(name, node.ms).then(() => name);
    if (op === 'approval')
      return (await (flow ?? context).decision(name, { question: `Do ${name}?`, expiresMs })).outcome;
    if (op === 'handoff') return (await context.handOff(name, { reason: 'Not mine', ask: node.ask })).reason;
    if (op === 'map') {
      const inputs = Array.from({ length: node.count }, (_, i) => `${name} ${i + 1}`);
      return flow
        ? flow.all(
            name,
            inputs.map((each) => ['echo', each]),
          )
        : context.subtasks(name, 'echo', inputs);
    }
    if (flow === undefined)
      return op === 'step' ? context.once(name, (key) => code(node, key)) : context.subtask(name, capability, input);
    const retry = node.attempts && { max_attempts: node.attempts, base_ms: 20 };
    if (op === 'step') return flow.step(name, (key) => code(node, key), { retry, undo });
    if (op === 'spend') return flow.step(name, () => context.spend({ usd: 1 })).then(() => name);
    if (op === 'task') return flow.task(name, capability, input, { undo });
    if (op === 'update') return flow.update(name, (state) => ({ ...state, last: name }));
    return (
      (await (op === 'event' ? flow.event(name, { expiresMs }) : flow.inbox(name).receive({ expiresMs }))) ?? 'expired'
    );
  }

  return run(root);
}

const client = await connect({ settings: JSON.parse(process.argv[2]) });
const offers = [
  workflow('program', (node, flow) => interpret(node, flow.context, flow), { errors: [Broken] }),
  capability('handler').handle((node, context) => interpret(node, context)),
];
await agent('interpreter', offers, { concurrency: 50 }).start(client);
console.log('The agent is running');
