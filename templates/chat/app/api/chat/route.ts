import { chatHandler } from 'muster/chat';
import { authorize } from '../../../lib/login.ts';

if (process.env.NODE_ENV === 'development') await import('../../../agent/dev.ts');

export const POST = chatHandler('support', { authorize });
export const GET = POST;
