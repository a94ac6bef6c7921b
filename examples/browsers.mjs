// A chat route for the AI SDK's useChat.
import { DefaultChatTransport, readUIMessageStream } from 'ai';
import { agent, capability, connect } from 'muster';

await using client = await connect();
const answer = capability('answer').handle(async (_, context) => {
  for (const text of ['Hello', ', ', 'world']) await context.emit(text);
});
await agent('writer', answer).start(client);

// The route handler, such as app/api/chat/route.js in Next.js.
async function POST(request) {
  const { messages } = await request.json();
  const task = await client.submit(answer, { messages });
  return client.streamResponse(task, { format: 'ai-sdk' });
}

// In a browser, useChat() does this.
const transport = new DefaultChatTransport({ fetch: (_, init) => POST(new Request('http://localhost', init)) });
const stream = await transport.sendMessages({ chatId: 'c1', messages: [], trigger: 'submit-message' });
let message;
for await (message of readUIMessageStream({ stream }));
console.log(message.parts[0].text);
