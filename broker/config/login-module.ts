// A login module of JAAS, and its text in a setting. broker/security/sasl/jaas.ts reads such texts.

export interface LoginModule {
  readonly className: string
  readonly options: ReadonlyMap<string, string>
}

/** The value of sasl.jaas.config for a module. */
export function jaasText({ className, options }: LoginModule): string {
  const quoted = (text: string): string =>
    `"${text.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n').replaceAll('\r', '\\r')}"`
  const pairs = [...options].map(([name, value]) => ` ${/^\w+$/.test(name) ? name : quoted(name)}=${quoted(value)}`)
  return `${className} required${pairs.join('')};`
}
