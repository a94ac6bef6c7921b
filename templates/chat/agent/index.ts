// The agent that `npm run start:agent` runs, with a real model if its key is set.
import { anthropic } from '@ai-sdk/anthropic';
import { scriptedModel } from 'muster/testing';
import { script } from './script.ts';
import { createHelpdesk } from './support.ts';

const hasKey = Boolean(process.env.ANTHROPIC_API_KEY);
if (!hasKey) console.warn('The model is a script. Set ANTHROPIC_API_KEY to use a real one.');

export default createHelpdesk(hasKey ? anthropic('claude-haiku-4-5') : scriptedModel(script, { delayMs: 60 }));
