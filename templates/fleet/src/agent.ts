// The agents that `npm run agents` and `npm start` run. Start as many copies as you need.
import { existsSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { demoServices, TROUBLE } from './demo.ts';
import { createFleet } from './fleet.ts';

// Replace these with your own.
const services = demoServices(setTimeout, { ...TROUBLE, isForgeDown: () => existsSync('forge-is-down') });

export default createFleet(process.env.AGENT_ID || `fleet-${crypto.randomUUID().slice(0, 8)}`, services);
