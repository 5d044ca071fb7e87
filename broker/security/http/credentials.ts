// Reads credentials from the headers of an HTTP request: Basic (RFC 7617), Bearer (RFC 6750) and cookies.

export type Credentials = { readonly name: string; readonly password: string } | { readonly token: string }

/** Returns null if the Authorization header is malformed or has another scheme. */
export function parseAuthorization(header: string): Credentials | null {
  const [, scheme = '', value = ''] = /^(\w+) +([\w.~+/-]+=*)$/.exec(header) ?? []
  if (scheme.toLowerCase() === 'bearer') return { token: value }
  if (scheme.toLowerCase() !== 'basic') return null
  const text = Buffer.from(value, 'base64').toString()
  const colon = text.indexOf(':')
  return colon < 1 ? null : { name: text.slice(0, colon), password: text.slice(colon + 1) }
}

export function cookieIn(header: string | undefined, name: string): string | null {
  const cookies = (header ?? '').split(';').map(each => each.trim())
  return cookies.find(each => each.startsWith(`${name}=`))?.slice(name.length + 1) || null
}
