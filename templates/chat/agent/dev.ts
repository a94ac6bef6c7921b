// In development, the web server runs the agent too, so that the chat works in memory. An edit replaces the agent.
import type { RunningAgent } from 'muster';
import helpdesk from './index.ts';

const server = globalThis as { helpdesk?: RunningAgent };
await server.helpdesk?.stop();
server.helpdesk = await helpdesk.start();
