export function rewritten<T>(snapshot: T, change: (text: string) => string): T;
