// A coding agent that follows a script, and speaks the Agent Client Protocol without its SDK. Like a model, it finds out
// from its working directory how far it has come. argv[2]: a folder with script.json; it appends to events.jsonl there.
const { spawn } = require('node:child_process');
const fs = require('node:fs');
const { homedir } = require('node:os');
const { dirname, join } = require('node:path');
const { createInterface } = require('node:readline');

const folder = process.argv[2];
const script = JSON.parse(fs.readFileSync(join(folder, 'script.json'), 'utf8'));
const note = (event) => fs.appendFileSync(join(folder, 'events.jsonl'), `${JSON.stringify(event)}\n`);
const send = (message) => void process.stdout.write(`${JSON.stringify({ jsonrpc: '2.0', ...message })}\n`);
const update = (sessionUpdate, { sessionId = session.id, ...fields }) =>
  send({ method: 'session/update', params: { sessionId, update: { sessionUpdate, ...fields } } });
const write = (file, text) => {
  fs.mkdirSync(dirname(file), { recursive: true });
  fs.writeFileSync(file, text);
};
const read = (file) => (fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : null);
const sessionFile = (id) => join(homedir(), '.scripted', `${id}.json`);
/** True only the first time, in any process. */
const isFirst = (name) => read(join(folder, name)) === null && write(join(folder, name), '') === undefined;

const PROGRESS = script.progress ?? 'progress.txt';
const OPTIONS = script.options ?? ['allow_always', 'allow_once', 'reject_once'];
const answers = new Map();
let session;
let onCancel;
const cancelled = new Promise((resolve) => {
  onCancel = resolve;
});

/** Resolves to a stop reason to end the turn. `number`: the position of the action. */
const actions = {
  say: (text) => update('agent_message_chunk', { content: { type: 'text', text } }),
  think: (text) => update('agent_thought_chunk', { content: { type: 'text', text } }),
  write: ([file, text]) => write(file, text),
  append: ([file, text]) => write(file, (read(file) ?? '') + text),
  copy: ([from, to]) => write(to, read(from) ?? 'absent'),
  remove: (file) => fs.rmSync(file, { recursive: true, force: true }),
  shell: (command) => void require('node:child_process').execSync(command),
  cost(amount) {
    session.cost += amount;
    update('usage_update', { used: 1, size: 2, cost: { amount: session.cost, currency: 'USD' } });
  },
  print: (text) => void process.stdout.write(text),
  later: (action) => void setTimeout(() => actions[action[0]](action[1]), 20),
  update: ({ sessionUpdate, ...fields }) => update(sessionUpdate, fields),
  async ask({ sessionId = session.id, ...toolCall }, number) {
    const options = OPTIONS.map((kind) => ({ kind, optionId: kind, name: kind }));
    send({ id: number, method: 'session/request_permission', params: { sessionId, toolCall, options } });
    await new Promise((resolve) => answers.set(number, resolve));
  },
  end: (reason) => reason,
  hang: () => cancelled.then(() => script.onCancel ?? 'cancelled'),
  freeze: () => new Promise(() => setInterval(() => undefined, 1000)),
  detach() {
    const child = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)'], { detached: true, stdio: 'ignore' });
    child.unref();
    note({ pids: [process.pid, child.pid] });
  },
  exitOnce(text, number) {
    if (!isFirst(`exit-${number}`)) return;
    fs.writeSync(2, text);
    process.exit(3);
  },
  killAgentOnce(_, number) {
    if (!isFirst(`kill-${number}`)) return undefined;
    process.kill(process.ppid, 'SIGKILL');
    return actions.freeze();
  },
  async call({ command, kind = 'execute', asks = true }, number, prompt) {
    if (prompt.includes('It was refused') && prompt.includes(JSON.stringify(command))) return undefined;
    const toolCallId = `call_${number}`;
    update('tool_call', { toolCallId, title: 'shell', status: 'pending', ...(kind && { kind }) });
    update('tool_call_update', { toolCallId, rawInput: { command } });
    if (asks) {
      const options = OPTIONS.map((kind) => ({ kind, optionId: kind, name: kind }));
      const params = { sessionId: session.id, toolCall: { toolCallId }, options };
      send({ id: toolCallId, method: 'session/request_permission', params });
      const { outcome } = await new Promise((resolve) => answers.set(toolCallId, resolve));
      if (!outcome.optionId?.startsWith('allow')) return actions.hang();
      note({ chose: outcome.optionId });
    }
    note({ ran: command });
    const content = [{ type: 'content', content: { type: 'text', text: `output of ${command}` } }];
    update('tool_call_update', { toolCallId, status: 'completed', content });
    return undefined;
  },
};

const methods = {
  initialize() {
    note({ env: process.env, home: fs.readdirSync(homedir()) });
    return { protocolVersion: script.version ?? 1, agentCapabilities: { loadSession: true } };
  },
  'session/new'({ cwd, mcpServers }) {
    if (script.needsLogin) throw { code: -32000, message: 'Authentication required' };
    note({ mcpServers });
    session = { id: `s${process.pid}`, cwd, cost: 0 };
    return { sessionId: session.id };
  },
  'session/load'({ sessionId, cwd }) {
    const stored = JSON.parse(read(sessionFile(sessionId)));
    if (stored?.cwd !== cwd) throw { code: -32002, message: 'No such session' };
    session = script.countsPerProcess ? { ...stored, cost: 0 } : stored;
    actions.say('An earlier message.');
    return {};
  },
  async 'session/prompt'({ prompt: [{ text }] }) {
    note({ prompt: text, session: session.id });
    let stopReason = 'end_turn';
    for (let at = Number(read(PROGRESS) ?? 0); at < script.actions.length; at++) {
      const [[name, value]] = Object.entries(script.actions[at]);
      const reason = await actions[name](value, at, text);
      if (reason === undefined || name !== 'call') write(PROGRESS, String(at + 1));
      if (typeof reason !== 'string') continue;
      stopReason = reason;
      break;
    }
    if (script.costAtEnd) actions.cost(script.costAtEnd);
    write(sessionFile(session.id), JSON.stringify(session));
    write(join(homedir(), 'credentials'), 'private');
    return { stopReason, usage: { totalTokens: 100, inputTokens: 90, outputTokens: 10 } };
  },
  'session/cancel': () => onCancel(),
};

createInterface({ input: process.stdin }).on('line', async (line) => {
  const { id, method, params, result } = JSON.parse(line);
  if (method === undefined) return void answers.get(id)?.(result);
  try {
    const answer = await methods[method](params);
    if (id !== undefined) send({ id, result: answer });
  } catch (error) {
    send({ id, error: { code: error.code ?? -32603, message: error.message } });
  }
});
