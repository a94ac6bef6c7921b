import { LOGIN_NOTICE } from '../../../lib/login.ts';
import { Chat } from './chat.tsx';

export default async function Page({ params }: { params: Promise<{ id: string }> }) {
  const { id } = await params;
  return (
    <main>
      <header>
        <h1>Support</h1>
        <a href="/">New chat</a>
        <p>{LOGIN_NOTICE}</p>
      </header>
      <Chat key={id} id={id} />
    </main>
  );
}
