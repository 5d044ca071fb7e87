// The host of an ACL as a range of IP addresses: one address, or a range in CIDR notation (KIP-1276). Addresses are
// compared as numbers, because Java and Node spell the same IPv6 address differently.

/** Includes both ends. */
export interface AddressRange {
  readonly first: bigint
  readonly last: bigint
}

/** Added to every IPv6 address, so that no IPv6 range contains an IPv4 address. */
const IPV6 = 1n << 128n
const IPV4_MAPPED = 0xffffn

/** Returns null if the text is not an IP address. `::ffff:10.0.0.1` is the IPv4 address 10.0.0.1. An IPv6 zone id is
 *  ignored. */
export function addressOf(text: string): bigint | null {
  if (!text.includes(':')) return ipv4Of(text)
  const value = ipv6Of(text.replace(/%.+$/, ''))
  if (value === null) return null
  return value >> 32n === IPV4_MAPPED ? BigInt.asUintN(32, value) : IPV6 + value
}

/** Returns null if the text is neither an address nor a range. */
export function rangeOf(text: string): AddressRange | null {
  const [, host = '', length] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? []
  const address = addressOf(host)
  if (address === null) return null
  if (length === undefined) return { first: address, last: address }
  // Refuse a prefix length on an IPv4-mapped address (::ffff:10.0.0.1): the length could refer to the 32-bit or the
  // 128-bit form.
  if (host.includes(':') && address < IPV6) return null
  const freeBits = (address < IPV6 ? 32n : 128n) - BigInt(length)
  if (freeBits < 0n) return null
  const mask = (1n << freeBits) - 1n
  return { first: address & ~mask, last: address | mask }
}

function ipv4Of(text: string): bigint | null {
  if (!/^\d{1,3}(\.\d{1,3}){3}$/.test(text)) return null
  const bytes = text.split('.').map(Number)
  return bytes.some(each => each > 255) ? null : BigInt(bytes.reduce((sum, each) => sum * 256 + each))
}

function ipv6Of(text: string): bigint | null {
  const url = `http://[${text}]`
  if (!/^[\da-f:.]+$/i.test(text) || !URL.canParse(url)) return null
  // The URL parser validates the address, and converts a trailing IPv4 part (::ffff:10.0.0.1) to hexadecimal groups.
  const [head = '', tail = ''] = new URL(url).hostname.slice(1, -1).split('::')
  const digitsOf = (groups: string): string =>
    groups
      .split(':')
      .map(each => each.padStart(4, '0'))
      .join('')
  return BigInt(`0x${digitsOf(head).padEnd(32, '0')}`) | BigInt(`0x${digitsOf(tail)}`)
}
