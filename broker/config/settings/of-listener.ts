// Settings that can differ between listeners (KIP-103): `listener.name.NAME.KEY`, and for SASL also
// `listener.name.NAME.MECHANISM.KEY`. The most specific name that has a value is used.

const BY_LISTENER =
  /^(ssl\.|sasl\.|(principal\.builder\.class|connections\.max\.reauth\.ms|max\.connections|max\.connection\.creation\.rate)$)/

/** Whether each listener can have its own value. `key` is the name without a prefix. */
export function differsByListener(key: string): boolean {
  return BY_LISTENER.test(key)
}

/** The names under which a setting of a listener can be given, highest precedence first. */
export function namesFor(listener: string, key: string, mechanism?: string): string[] {
  const prefix = `listener.name.${listener.toLowerCase()}.`
  return [...(mechanism === undefined ? [] : [`${prefix}${mechanism.toLowerCase()}.${key}`]), prefix + key, key]
}
