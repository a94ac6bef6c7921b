// Runs the AI SDK's chat, the class behind useChat, in the version that a project has installed. It reports the text of
// the answer to its parent after each change, and its messages at the end.
const { createRequire } = require('node:module');
const { pathToFileURL } = require('node:url');

const [project, api, action] = process.argv.slice(2);
const textOf = ({ parts }) => parts.map(({ text = '' }) => text).join('');

async function main() {
  const file = createRequire(`${project}/`).resolve('ai');
  const { AbstractChat, DefaultChatTransport } = await import(pathToFileURL(file));
  const errors = [];
  const state = {
    status: 'ready',
    messages: action === 'resume' ? [{ id: 'question', role: 'user', parts: [{ type: 'text', text: 'Hi' }] }] : [],
    snapshot: structuredClone,
    pushMessage: (message) => state.replaceMessage(state.messages.length, message),
    popMessage: () => state.messages.pop(),
    replaceMessage(index, message) {
      state.messages[index] = structuredClone(message);
      process.send({ shown: textOf(message) });
    },
  };
  const requests = [];
  const chat = new (class extends AbstractChat {})({
    state,
    transport: new DefaultChatTransport({ api }),
    onError(error) {
      errors.push(error.message);
      // As in docs/guides/streaming.md.
      if (error.message.includes('STREAM_INTERRUPTED')) requests.push(chat.resumeStream());
    },
  });
  requests.push(action === 'resume' ? chat.resumeStream() : chat.sendMessage({ text: 'Hi' }));
  for (const request of requests) await request;
  const parts = state.messages.at(-1).parts.map(({ type }) => type);
  const result = { status: state.status, texts: state.messages.map(textOf), parts, errors: errors.length };
  process.send({ result }, () => process.exit());
}

void main();
