// A workflow that answers a support ticket. It survives crashes and deployments; AGENTS.md has the rules for its code.
import { generateText, type LanguageModel } from 'ai';
import { capability, workflow } from 'muster';
import { durable } from 'muster/ai';
import { z } from 'zod';

const MAX_UNAPPROVED_USD = 50;
const WEEK_MS = 7 * 24 * 3_600_000;

/** Clients import this to submit tickets with checked types. */
export const answerTicket = capability('answer-ticket', {
  input: z.object({ customer: z.string(), message: z.string(), refundUsd: z.number().nonnegative() }),
  output: z.object({ reply: z.string(), sent: z.boolean() }),
});

export interface Services {
  readonly model: Extract<LanguageModel, { specificationVersion: 'v3' | 'v4' }>;
  /** Runs again if a crash interrupts it, with the same key. */
  readonly sendMail: (to: string, text: string, idempotencyKey: string) => Promise<void>;
}

export const ticketWorkflow = ({ model, sendMail }: Services) =>
  workflow(answerTicket, async ({ customer, message, refundUsd }, flow) => {
    const { text: reply } = await generateText({
      model: durable(flow).model(model, { key: 'reply' }),
      instructions: `Answer this customer in two sentences. They get a refund of $${refundUsd}.`,
      prompt: message,
    });

    if (refundUsd > MAX_UNAPPROVED_USD) {
      const question = `Promise ${customer} a refund of $${refundUsd}?`;
      if (!(await flow.approval('review', { question, expiresMs: WEEK_MS }))) return { reply, sent: false };
    }

    await flow.step('send reply', (key) => sendMail(customer, reply, key));
    return { reply, sent: true };
  });
