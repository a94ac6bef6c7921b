// Replaces some methods of a store, without loading or copying the others.

export function overlay<Store extends object>(store: Store, methods: Partial<Store>): Store {
  return new Proxy(methods as Store, {
    get(own, name) {
      if (Object.hasOwn(own, name)) return Reflect.get(own, name);
      const member = Reflect.get(store, name, store);
      return typeof member === 'function' ? member.bind(store) : member;
    },
  });
}
