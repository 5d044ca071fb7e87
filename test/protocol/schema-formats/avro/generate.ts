// Random Avro schemas, each with a changed version. Most are valid, and all are written in one of the many ways that
// Avro allows.

import { Dice } from '../../../../clients/simulate/world/random.ts'
import type { Imported } from '../../../../protocol/schema-formats/base/format.ts'

export interface Pair {
  readonly imports: readonly Imported[]
  readonly older: string
  readonly newer: string
}

type Attributes = Record<string, unknown>
type Node = string | Node[] | Attributes

const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string']
const NAMESPACES = ['shop', 'shop.eu', 'bank', '']
const TEXTS = ['', 'plain', 'a "quote" and a \\', 'line\nbreak\ttab', '\u001f\u007f\\u001f', 'žluť 😀 \u2028', '</a>']
/** Numbers that JSON.stringify would rewrite are strings with a # until the schema is written. */
const LONGS = [0, -1, '#9223372036854775807', '#-9223372036854775808', '#9007199254740993']
const DOUBLES = [
  0,
  1,
  '#1.50',
  '#-0.0',
  '#1e7',
  '#9999999.0',
  '#0.001',
  '#0.00099',
  '#4.9e-324',
  '#1.7976931348623157e308',
  '#3.14159265358979323846',
  '#25E-1'
]
const LOGICAL: readonly Attributes[] = [
  { type: 'int', logicalType: 'date' },
  { logicalType: 'time-millis', type: 'int' },
  { type: 'long', logicalType: 'time-micros' },
  { type: 'long', logicalType: 'timestamp-millis' },
  { type: 'long', logicalType: 'local-timestamp-nanos' },
  { type: 'bytes', scale: 2, precision: 9, logicalType: 'decimal' },
  { type: 'string', logicalType: 'uuid' },
  { type: 'string', logicalType: 'date' }
]

/** The tests draw from these seeds. */
export const SEED_MAX = 39_999

export function pairOf(seed: number): Pair {
  return new Generator(new Dice(`avro ${seed}`)).pair()
}

class Generator {
  readonly #dice: Dice
  /** The full names that a type can use. */
  readonly #names: string[] = []
  #count = 0

  constructor(dice: Dice) {
    this.#dice = dice
  }

  pair(): Pair {
    const dice = this.#dice
    const imports = Array.from({ length: dice.isOneIn(5) ? dice.between(1, 2) : 0 }, (_, index) => ({
      name: `import${index}`,
      text: this.#text(this.#named('', 2))
    }))
    const older = dice.isOneIn(4) ? this.#type('', 3) : this.#named('', 3, 'record')
    let newer = older
    for (let count = dice.between(1, 3); count > 0; count--) newer = this.#changed(structuredClone(newer), count === 1)
    return { imports, older: this.#text(older), newer: this.#text(newer) }
  }

  #text(node: Node): string {
    const text = JSON.stringify(node, null, this.#dice.pick([0, 0, 2])).replace(/"#([^"]+)"/g, '$1')
    return this.#dice.isOneIn(8) ? `// first\r\n/* second */ ${text.replaceAll('\n', '\r\n')}\r\n` : text
  }

  #type(namespace: string, depth: number, isInUnion = false): Node {
    const dice = this.#dice
    const choice = dice.below(depth > 0 ? 12 : 6)
    if (choice < 3) return dice.pick(PRIMITIVES)
    if (choice === 3) return this.#withProperties({ type: dice.pick(PRIMITIVES) })
    if (choice === 4) return { ...dice.pick(LOGICAL) }
    if (choice === 5) {
      const name = this.#names.length > 0 ? dice.pick(this.#names) : 'int'
      return name.replace(/\.\w+$/, '') === namespace && dice.isOneIn(2)
        ? name.slice(namespace.length + 1) || name
        : name
    }
    if (choice === 6) return this.#withProperties({ type: 'array', items: this.#type(namespace, depth - 1) })
    if (choice === 7) return this.#withProperties({ values: this.#type(namespace, depth - 1), type: 'map' })
    if (choice < 10 || isInUnion) return this.#named(namespace, depth - 1)
    const branches = Array.from({ length: dice.between(0, 3) }, () => this.#type(namespace, depth - 1, true))
    const distinct = [...new Map(branches.map(each => [kindOf(each), each])).values()]
    return dice.isOneIn(2) && !distinct.some(each => kindOf(each) === 'null') ? ['null', ...distinct] : distinct
  }

  #named(
    outer: string,
    depth: number,
    type = this.#dice.pick(['record', 'record', 'error', 'enum', 'enum', 'fixed'])
  ): Node {
    const dice = this.#dice
    const short = dice.isOneIn(40) ? 'map' : `T${this.#count++}`
    const namespace = dice.isOneIn(2) ? outer : dice.pick(NAMESPACES)
    const full = namespace === '' ? short : `${namespace}.${short}`
    const node: Attributes = dice.isOneIn(3) && namespace !== '' ? { name: full, type } : { type, name: short }
    if (node.name === short && (namespace !== outer || dice.isOneIn(4))) node.namespace = namespace
    // A name without a namespace cannot be written inside a namespace.
    if (namespace !== '') this.#names.push(full)
    if (dice.isOneIn(5)) node.aliases = [dice.pick(['Old', 'bank.Old', `T${dice.below(5)}`]), 'Another']
    if (dice.isOneIn(5)) node.doc = dice.pick(TEXTS)
    if (type === 'fixed') node.size = dice.pick([0, 4, 16])
    else if (type === 'enum') {
      node.symbols = ['A', 'B', 'C', 'D'].slice(0, dice.between(1, 4))
      if (dice.isOneIn(4)) node.default = 'A'
    } else node.fields = Array.from({ length: dice.between(0, 4) }, (_, at) => this.#field(`f${at}`, namespace, depth))
    return this.#withProperties(node)
  }

  #field(name: string, namespace: string, depth: number): Attributes {
    const dice = this.#dice
    const type = this.#type(namespace, depth)
    const field: Attributes = dice.isOneIn(2) ? { name, type } : { type, name }
    if (dice.isOneIn(3)) field.default = this.#default(type)
    if (dice.isOneIn(6)) field.doc = dice.pick(TEXTS)
    if (dice.isOneIn(8)) field.order = dice.pick(['ascending', 'descending', 'IGNORE'])
    if (dice.isOneIn(10)) field.aliases = [`${name}_old`, `${name}_b`]
    return this.#withProperties(field)
  }

  /** Undefined if no default comes to mind. */
  #default(type: Node): unknown {
    const dice = this.#dice
    if (type === 'map') return undefined
    if (Array.isArray(type)) return type.length > 0 ? this.#default(dice.pick(type)) : undefined
    const node = typeof type === 'string' ? { type } : type
    const inner = (): unknown => this.#default((node.items ?? node.values) as Node)
    const makers: Record<string, () => unknown> = {
      null: () => null,
      boolean: () => dice.isOneIn(2),
      int: () => dice.pick([0, 2147483647, -2147483648]),
      long: () => dice.pick(LONGS),
      float: () => dice.pick(DOUBLES),
      double: () => dice.pick(DOUBLES),
      bytes: () => '\u0000ÿ',
      string: () => dice.pick(TEXTS),
      enum: () => 'A',
      fixed: () => 'x'.repeat(node.size as number),
      array: () => [inner()].filter(each => each !== undefined),
      map: () => ({ z: inner(), a: inner() }),
      record: () => {
        const entries = (node.fields as Attributes[]).map(each => [each.name, this.#default(each.type as Node)])
        return entries.some(([, value]) => value === undefined) ? undefined : Object.fromEntries(entries.reverse())
      }
    }
    return makers[node.type as string]?.()
  }

  #withProperties(node: Attributes): Attributes {
    const dice = this.#dice
    while (dice.isOneIn(7))
      node[dice.pick(['owner', 'connect.version', 'z', 'A'])] = dice.pick([
        dice.pick(TEXTS),
        dice.pick(LONGS),
        dice.pick(DOUBLES),
        true,
        { b: [1, null], a: 'x' }
      ])
    return node
  }

  #changed(root: Node, isLast: boolean): Node {
    const dice = this.#dice
    const holder = { type: root }
    const { parent, key } = dice.pick(placesIn(holder, 'type'))
    const node = parent[key] as Node
    const isNamed = typeof node === 'object' && 'name' in node
    if (isLast && dice.isOneIn(15)) parent[key] = dice.pick(INVALID)
    else if (isNamed && !dice.isOneIn(6)) this.#changeNamed(node)
    else if (Array.isArray(node) && !dice.isOneIn(4)) {
      if (dice.isOneIn(3)) node.reverse()
      else node.splice(dice.below(node.length + 1), dice.below(2), ...(dice.isOneIn(2) ? [dice.pick(PRIMITIVES)] : []))
    } else {
      const other = dice.pick(PRIMITIVES)
      parent[key] = dice.pick([other, other, Array.isArray(parent) || Array.isArray(node) ? other : [other, node]])
      if (!dice.isOneIn(4)) delete parent.default
    }
    return holder.type
  }

  #changeNamed(node: Attributes): void {
    const dice = this.#dice
    const choice = dice.below(8)
    if (choice === 0) {
      if (!dice.isOneIn(3)) node.aliases = [dice.pick([node.name, `shop.${String(node.name).split('.').at(-1)}`])]
      node.name = `Renamed${this.#count++}`
    } else if (choice === 1) node.namespace = dice.pick(NAMESPACES.slice(0, -1))
    else if (node.type === 'fixed') node.size = dice.pick([0, 4, 16])
    else if (node.type === 'enum') {
      node.symbols = dice.pick([['A'], ['B', 'A'], ['A', 'B', 'C', 'D', 'E']])
      node.default = dice.pick([undefined, undefined, 'A'])
    } else this.#changeFields(node.fields as Attributes[])
  }

  #changeFields(fields: Attributes[]): void {
    const dice = this.#dice
    const at = dice.below(fields.length)
    const field = fields[at]
    const choice = field ? dice.below(8) : 0
    if (!field || choice < 2) fields.splice(at, 0, this.#field(`n${this.#count++}`, 'other', 1))
    else if (choice === 2) fields.splice(at, 1)
    else if (choice === 3) fields.reverse()
    else if (choice === 4)
      field.default = dice.pick([undefined, this.#default(field.type as Node), null, 1.5, '2.50', 'NaN'])
    else if (choice === 5) field.aliases = [`f${dice.below(4)}`]
    else Object.assign(field, { name: `r${this.#count++}`, aliases: dice.isOneIn(3) ? [] : [field.name] })
  }
}

const INVALID: readonly Node[] = [
  'Unknown',
  ['int', { type: 'int' }],
  [['int']],
  { type: 'array' },
  { type: 'fixed', name: 'Negative', size: -1 },
  { type: 'fixed', name: 'long', namespace: '', size: 1 },
  { type: 'enum', name: 'Twice', symbols: ['A', 'A'] },
  { type: 'enum', name: 'Digit', symbols: ['1A'] },
  { type: 'enum', name: 'Absent', symbols: ['A'], default: 'B' },
  { type: 'enum', name: 'T0', symbols: ['Z'] },
  { type: 'enum', name: 'Hyphen', namespace: 'my-shop', symbols: [] },
  { type: 'enum', name: 'Žluť', symbols: [] },
  { type: { type: 'int' } }
]

function kindOf(node: Node): unknown {
  if (typeof node === 'string') return node.split('.').at(-1)
  return Array.isArray(node) ? 'union' : kindOf(String(node.name ?? node.type))
}

/** Every place that holds a type. */
function placesIn(parent: Attributes, key: string): { parent: Attributes; key: string }[] {
  const node = parent[key] as Attributes
  if (typeof node === 'string') return [{ parent, key }]
  const keys = Array.isArray(node) ? Object.keys(node) : ['items', 'values'].filter(each => each in node)
  const fields = (node.fields ?? []) as Attributes[]
  return [
    { parent, key },
    ...keys.flatMap(each => placesIn(node, each)),
    ...fields.flatMap(each => placesIn(each, 'type'))
  ]
}
