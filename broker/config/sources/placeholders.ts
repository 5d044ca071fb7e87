// Recognises host names that are still placeholders from an example or a template. With a placeholder as its host name,
// the broker would start and look healthy, but no client could connect.

/** Characters that no host name has: `${HOST}`, `%HOST%`, `<host>`, `{{ host }}`, `$(hostname)`,
 *  `_{HOSTNAME_COMMAND}`. */
const SIGNS = /[^\p{L}\p{N}\p{M}._-]/u
/** Matches names of variables, such as MY_HOST or HOST_IP. The letters must be upper case, because my_host can be a
 *  real host name. */
const VARIABLE =
  /^_*([A-Z\d]+_)+(HOST|HOSTNAME|IP|ADDR|ADDRESS|NAME|DOMAIN|FQDN)(_HERE)?_*$|^_*(HOST|HOSTNAME|IP|ADDRESS|FQDN)(_[A-Z]+)*_*$/
const YOURS =
  /(^|[.-])your[-_.]?([a-z]+[-_.])*(host|hostname|ip|ipaddress|address|domain|domainname|fqdn|server|machine|broker|name)\b/i
/** Templates write `null` or `undefined` for a variable without a value. */
const WORDS = /^((change|replace|fill)[-_.]?(me|this|it|in)|(x{1,3}\.){3}x{1,3}|todo|null|undefined)$/i

export function isPlaceholder(host: string): boolean {
  const isIpv6 = /^[\da-f:.]+(%\w+)?$/i.test(host) && host.includes(':')
  if (isIpv6 || host === '') return false
  return SIGNS.test(host) || VARIABLE.test(host) || YOURS.test(host.replace(/_/g, '-')) || WORDS.test(host)
}
