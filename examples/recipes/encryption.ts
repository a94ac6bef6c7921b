import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto';
import { type Client, capability, workflow } from 'muster';
import { z } from 'zod';

const derive = (secret: Buffer, ...parts: string[]) =>
  createHmac('sha256', secret).update(JSON.stringify(parts)).digest();

function encrypt(secret: Buffer, order: string, text: string): string {
  const iv = derive(secret, 'iv', order, text).subarray(0, 12);
  const cipher = createCipheriv('aes-256-gcm', derive(secret, 'key', order), iv);
  return Buffer.concat([iv, cipher.update(text), cipher.final(), cipher.getAuthTag()]).toString('base64');
}

function decrypt(secret: Buffer, order: string, encrypted: string): string {
  const bytes = Buffer.from(encrypted, 'base64');
  const key = derive(secret, 'key', order);
  const cipher = createDecipheriv('aes-256-gcm', key, bytes.subarray(0, 12), { authTagLength: 16 });
  cipher.setAuthTag(bytes.subarray(-16));
  return Buffer.concat([cipher.update(bytes.subarray(12, -16)), cipher.final()]).toString();
}

const payout = capability('payout', { input: z.object({ order: z.string(), iban: z.string() }) });

export const submitPayout = (client: Client, secret: Buffer, order: string, iban: string) =>
  client.submit(payout, { order, iban: encrypt(secret, order, iban) }, { idempotencyKey: `payout ${order}` });

export const payouts = (secret: Buffer, transfer: (iban: string, key: string) => Promise<unknown>) =>
  workflow(payout, async ({ order, iban }, flow) => {
    await flow.step('transfer', async (key) => {
      await transfer(decrypt(secret, order, iban), key); // The response may repeat the IBAN, so do not return it.
    });
  });
