// Watches one condition while records are read, to explain a result that the user may not expect: no record has the
// field, its content cannot be compared, or it differs from the operand only in how it is written.
import { editDistance } from '../../../../protocol/edit-distance.ts'
import { parseIsoTime } from '../../iso-time.ts'
import { type Comparison, isAmount } from './comparisons.ts'
import { type Content, type RecordFields, unlessTooDeep, valuesAt } from './fields.ts'
import { compareNumbers } from './quantities.ts'
import { type Condition, cited } from './syntax.ts'

export interface Note {
  /** `missing` holds for all records that were read, and `mismatch` names one of them. */
  readonly kind: 'missing' | 'mismatch'
  readonly field: string
  readonly text: string
}

/** Names and nearly equal contents are looked for in this many records, so that a long search is not slowed. */
const SAMPLED = 1000
const NAMES_MAX = 200
const NAMES_SHOWN = 8
const NAME_LENGTH_MAX = 60

export class ConditionWatch {
  readonly #condition: Condition
  readonly #compare: Comparison
  #read = 0
  #isPresent = false
  #isJson = false
  #wasCompared = false
  #hasHeld = false
  #incomparable: string | null = null
  #nearMiss: string | null = null
  /** The names that records have at the first step of the path that they lack. */
  #names = { depth: 0, found: new Set<string>() }

  constructor(condition: Condition, compare: Comparison) {
    this.#condition = condition
    this.#compare = compare
  }

  see(fields: RecordFields): void {
    const isSampled = ++this.#read <= SAMPLED
    if (this.#isPresent && (this.#hasHeld || (!isSampled && this.#wasCompared))) return
    const { field } = this.#condition
    for (const content of fields.contentsOf(field)) {
      const result = this.#compare(content)
      if (content.type === 'stored' && result !== true) continue
      this.#isPresent ||= content.type !== 'absent' || result === true
      this.#wasCompared ||= result !== null
      this.#hasHeld ||= result === true
      if (result === null && content.type !== 'absent') this.#incomparable ??= cited(content.text)
      if (result === false && isSampled) this.#nearMiss ??= nearMissOf(this.#condition, content)
    }
    if (this.#isPresent) return
    if ('path' in field && field.path.length > 0) this.#isJson ||= typeof fields.json(field.root) === 'object'
    if (isSampled) unlessTooDeep(() => this.#collectNames(fields))
  }

  note(hasMatches: boolean): Note | null {
    const field = this.#condition.field.typed
    if (this.#read === 0) return null
    if (!this.#isPresent) return { kind: 'missing', field, text: this.#missingText() }
    if (hasMatches || this.#hasHeld) return null
    if (!this.#wasCompared && 'operand' in this.#condition) {
      const text = `${field} cannot be compared with ${cited(this.#condition.operand.text)}: it is, for example, ${this.#incomparable}`
      return { kind: 'mismatch', field, text }
    }
    return this.#nearMiss === null ? null : { kind: 'mismatch', field, text: this.#nearMiss }
  }

  #collectNames(fields: RecordFields): void {
    const { field } = this.#condition
    const add = (depth: number, names: readonly string[]): void => {
      if (depth > this.#names.depth) this.#names = { depth, found: new Set() }
      const { found } = this.#names
      for (const name of names) if (found.size < NAMES_MAX && name.length <= NAME_LENGTH_MAX) found.add(name)
    }
    if (field.root === 'header')
      add(
        0,
        fields.record.headers.map(each => each.key)
      )
    if (!('path' in field)) return
    for (let depth = field.path.length - 1; depth >= this.#names.depth; depth--) {
      const parents = valuesAt(fields.json(field.root), field.path.slice(0, depth)).flat()
      const names = parents.flatMap(each =>
        typeof each === 'object' && !Array.isArray(each) ? Object.keys(each ?? {}) : []
      )
      if (names.length === 0) continue
      add(depth, names)
      break
    }
  }

  #missingText(): string {
    const { field } = this.#condition
    const start = 'no record that was read has'
    if (field.root === 'header') return `${start} the header ${cited(field.name)}${this.#hint(field.name)}`
    if (!('path' in field) || field.path.length === 0) return `${start} a ${field.root === 'key' ? 'key' : 'value'}`
    const hint = this.#isJson
      ? this.#hint(field.path[this.#names.depth]!)
      : `; none of their ${field.root}s is a JSON object`
    return `${start} the field ${field.typed}${hint}`
  }

  #hint(wanted: string): string {
    const names = [...this.#names.found]
    const lower = wanted.slice(0, 2 * NAME_LENGTH_MAX).toLowerCase()
    const near = names.find(
      each => each !== wanted && editDistance(each.toLowerCase(), lower) <= (lower.length > 4 ? 2 : 1)
    )
    if (near !== undefined) return `; did you mean ${cited(near)}?`
    if (names.length === 0) return ''
    return `; there are ${names.slice(0, NAMES_SHOWN).map(cited).join(', ')}${names.length > NAMES_SHOWN ? ' and more' : ''}`
  }
}

/** Says how the condition would have matched the content. Null if they simply differ. */
function nearMissOf(condition: Condition, { text, type }: Content): string | null {
  if (!('operand' in condition) || 'partition offset timestamp'.includes(condition.field.root)) return null
  const { operator, operand, field } = condition
  const has = `a record has ${field.typed} ${cited(text)}`
  if (operator === '~') {
    const inner = /^"(.+)"$/s.exec(operand.text)?.[1]
    return inner === undefined
      ? null
      : `the quotes in ${cited(operand.text)} were searched for too; if they only enclose the expression, put a space after ~`
  }
  if (operand.text === 'null' && type === 'absent')
    return `to find records without a ${field.typed}, write ${field.typed} is null`
  if (field.root !== 'any' && /[\0\uFFFD]/.test(text)) {
    return `a record has binary data in ${field.typed}, which is compared as text unless a form such as int64 is chosen`
  }
  if (operator !== '=' && operator !== '==' && operator !== 'contains' && operator !== 'like') return null
  const lower = text.toLowerCase()
  const wanted = operand.text.toLowerCase()
  if (lower.trim() === wanted.trim()) return `${has}; capitals and spaces count, and 'ilike' ignores capitals`
  if (operand.parts.length > 1 || wanted === '') return null
  const isSameNumber = isAmount(text) && isAmount(wanted) && compareNumbers(text, wanted) === 0
  const time = parseIsoTime(operand.text)
  if (isSameNumber || (time !== null && time.ms === parseIsoTime(text)?.ms))
    return `${has}; == without quotes compares numbers and times by their value`
  if (operator === 'contains') return lower.includes(wanted) ? `${has}; capitals count, and 'ilike' ignores them` : null
  if (wanted.split(/[,|]/).some(each => each.trim() === lower && lower !== ''))
    return `${has}; for one of several texts, write ${field.typed} in (a, b)`
  const isPart =
    (operator === 'like' || /^(value|any)$/.test(field.typed)) &&
    wanted.length > 2 &&
    wanted !== 'null' &&
    lower.includes(wanted)
  return isPart ? `${has}; the whole text is compared, and 'contains' finds a part of it` : null
}
