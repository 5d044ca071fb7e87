// Names in the paths of /api. Browsers and most HTTP libraries resolve the parts `.` and `..` of a path, even if they
// are percent-encoded. So every name can also be given in the query: /api/groups/-/seek?group=..

/** The part of a path that stands for a name in the query. */
export const IN_QUERY = '-'

/** The path below /api for one topic, group, user, broker or subject, such as `groups/billing/seek`. `rest` may end with a query. */
export function pathOf(kind: 'topic' | 'group' | 'user' | 'broker' | 'subject', name: string, rest = ''): string {
  const encoded = encodeURIComponent(name)
  const separator = rest.includes('?') ? '&' : '?'
  return /^\.{0,2}$/.test(name)
    ? `${kind}s/${IN_QUERY}${rest}${separator}${kind}=${encoded}`
    : `${kind}s/${encoded}${rest}`
}

/** Moves the name `.` or `..` from the path of a request into its query, so that it is not resolved. */
export function withDotsInQuery(url: string): string {
  const [, kind, dots = '', rest, query] =
    /^\/api\/(topic|group|user|subject)s\/((?:\.|%2e){1,2})(\/[^?]*)?(?:\?(.*))?$/i.exec(url) ?? []
  if (kind === undefined) return url
  return `/api/${pathOf(kind as 'group', decodeURIComponent(dots), rest)}${query ? `&${query}` : ''}`
}
