// Never run, only checked by `tsc`. The generic types that 879b3ad5 added, which the recording of types cannot compare.
import type { Context, Flow } from 'muster';
import { type ChatUser, chatUser } from 'muster/chat';

type Account = { plan: string };

export const usePlan = ({ data }: ChatUser<Account>): string => data.plan;

export const useInHandler = (context: Context): Promise<ChatUser<Account> | undefined> => chatUser<Account>(context);

export async function useInWorkflow(flow: Flow): Promise<string | undefined> {
  return (await chatUser<Account>(flow))?.data.plan;
}

export async function useWithoutType(context: Context): Promise<Account | undefined> {
  const user: ChatUser | undefined = await chatUser(context);
  // @ts-expect-error: without a type argument, `data` is unknown.
  return user?.data;
}
