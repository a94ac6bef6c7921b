// Starts a new conversation. Its address leads back to it later.
import { redirect } from 'next/navigation';

export function GET() {
  redirect(`/chat/${crypto.randomUUID()}`);
}
