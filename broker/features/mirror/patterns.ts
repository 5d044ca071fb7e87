// The lists of patterns with which a mirror chooses topics and groups. Commas separate them. A pattern is a name, a name
// in which `*` stands for any text, or a regular expression for the whole name.
import { MoldauError } from '../../../protocol/failure.ts'
import { matcherOf } from '../../runtime/patterns.ts'

export type Matcher = (name: string) => boolean

const PATTERN_SIZE_MAX = 4096
/** A comma inside of braces or brackets belongs to a regular expression. */
const ITEM = /(?:\{[^}]*\}|\[[^\]]*\]|[^,])+/g
const PLAIN = /^[\w.*-]+$/

export function patternsIn(list: string): string[] {
  return (list.match(ITEM) ?? []).map(each => each.trim()).filter(each => each !== '')
}

/** Throws ERR_USAGE. */
export function matcherOfList(list: string): Matcher {
  const items = patternsIn(list)
  const names = new Set(items)
  const matchers = items.filter(each => each.includes('*') || !PLAIN.test(each)).map(matcherOfItem)
  return name => names.has(name) || matchers.some(matches => matches(name))
}

function matcherOfItem(item: string): Matcher {
  // `orders.*` keeps its meaning as a regular expression, which includes that as a name with a star.
  const isGlob = PLAIN.test(item) && !item.includes('.*')
  const matcher = matcherOf(isGlob ? item.replaceAll('.', '\\.').replaceAll('*', '.*') : item, PATTERN_SIZE_MAX)
  if (typeof matcher === 'string') throw new MoldauError('ERR_USAGE', `the pattern ${item} is rejected: ${matcher}`)
  return matcher
}
