// The TypeScript counterpart of agents/interpreter.py.
import { setTimeout as delay } from 'node:timers/promises';
import { agent, capability, connect, workflow } from 'muster';

class Broken extends Error {}
const failures = new Map();
const idOf = (result) => result.id ?? result;
/** A value that cannot be stored fails only when it is read. */
const readWhole = (result) => result.more?.id ?? idOf(result);

function interpret(root, context, flow) {
  const order = [];
  const counters = {};
  const report = (what, value) => console.log(JSON.stringify({ id: (flow ?? context).id, what, value }));

  async function code({ name, emits, hangs, ms = 0, fails = 0, more }, key) {
    report('run', name);
    report('key', key);
    if (emits) await context.emit(name);
    await delay(hangs && process.env.HANG ? 3_600_000 : ms);
    failures.set(key, (failures.get(key) ?? 0) + 1);
    if (failures.get(key) <= fails) throw new Broken(`${name} is broken`);
    if (more === undefined) return name;
    const result = { id: name };
    return Object.assign(result, { more: more === 'unstorable' ? result : 'x'.repeat(more) });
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
    if (op === 'catch') return run(parts[0]).catch(({ code }) => code);
    if (op === 'lock')
      return context.lock(node.name, () => section(node), {
        mode: node.shared ? 'shared' : 'exclusive',
        waitMs: node.ms,
      });
    const result = await leaf(node);
    order.push(node.name);
    report('order', order);
    return result;
  }

  async function section({ name, shared, of: [body] }) {
    const before = counters[name] ?? 0;
    const result = await run(body);
    if (!shared) counters[name] = before + 1;
    return shared && before !== (counters[name] ?? 0) ? 'changed under a shared lock' : result;
  }

  async function leaf(node) {
    const { op, name, ms: expiresMs, capability = 'echo', input = name, priority } = node;
    const undo = node.undo && ((result) => report('undo', idOf(result)));
    if (op === 'counters') return counters;
    if (op === 'pause') return delay(node.ms, name);
    if (op === 'throw') throw new Broken(name);
    if (op === 'sleep') return (flow ?? context).sleep(name, node.ms).then(() => name);
    if (op === 'approval')
      return (await (flow ?? context).decision(name, { question: `Do ${name}?`, expiresMs })).outcome;
    if (op === 'handoff') return (await context.handOff(name, { reason: 'Not mine', ask: node.ask })).reason;
    if (op === 'map') {
      const inputs = Array.from({ length: node.count }, (_, i) => `${name} ${i + 1}${' '.repeat(node.bytes ?? 0)}`);
      const calls = inputs.map((each) => ['echo', each]);
      return (await (flow ? flow.all(name, calls) : context.subtasks(name, 'echo', inputs))).map((each) => each.trim());
    }
    if (flow === undefined)
      return op === 'step' ? context.once(name, (key) => code(node, key)) : context.subtask(name, capability, input);
    const retry = node.attempts && { max_attempts: node.attempts, base_ms: 20 };
    if (op === 'step') return flow.step(name, (key) => code(node, key), { retry, undo }).then(readWhole);
    if (op === 'spend') return flow.step(name, () => context.spend({ usd: 1 })).then(() => name);
    if (op === 'task') return flow.task(name, capability, input, { undo, priority });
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
