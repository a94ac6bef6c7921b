// A real model if its key is set, and otherwise a script.
import { anthropic } from '@ai-sdk/anthropic';
import { scriptedModel } from 'muster/testing';

export const model = process.env.ANTHROPIC_API_KEY ? anthropic('claude-haiku-4-5') : scripted();

function scripted() {
  console.warn('The model is a script. Set ANTHROPIC_API_KEY to use a real one.');
  return scriptedModel(() => 'We are sorry about that. Your refund is on its way.');
}
