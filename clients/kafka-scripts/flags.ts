// The flags of Kafka's scripts. A name has one or two dashes, and its value follows after a space or an equals sign.
import { MoldauError } from '../../protocol/failure.ts'

export interface FlagNames {
  readonly withValue: readonly string[]
  readonly switches: readonly string[]
  /** Flags whose value may be left out. */
  readonly optional?: readonly string[]
  /** Maps other names of a flag, such as those of older versions of Kafka, to its name in the lists above. */
  readonly aliases?: Readonly<Record<string, string>>
}

export class Flags {
  /** All flags in the order of the command line. The value of a switch is empty. */
  readonly given: (readonly [name: string, value: string])[] = []
  /** The arguments that are not flags. */
  readonly words: string[] = []

  /** Throws ERR_USAGE for an unknown flag or a missing value. */
  constructor(args: readonly string[], { withValue, switches, optional = [], aliases = {} }: FlagNames) {
    const rest = [...args]
    for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
      const [, typed, inline] = /^\s*--?([a-z][^=]*)(?:=(.*))?$/is.exec(word) ?? []
      if (typed === undefined) {
        // A backslash in a folded YAML text leaves an argument that is only a space.
        if (word.trim() !== '') this.words.push(word)
        continue
      }
      const name = Object.hasOwn(aliases, typed) ? (aliases[typed] as string) : typed
      const next = (): string | undefined => inline ?? (/^--?[a-z]/i.test(rest[0] ?? '') ? undefined : rest.shift())
      if (switches.includes(name) && inline === undefined) this.given.push([name, ''])
      else if (optional.includes(name)) this.given.push([name, next() ?? ''])
      else if (withValue.includes(name)) this.given.push([name, next() ?? refuse(`--${typed} needs a value`)])
      else if (name === 'zookeeper') refuse('there is no ZooKeeper; write --bootstrap-server HOST:PORT')
      else refuse(`--${typed} is not supported`)
    }
  }

  has(name: string): boolean {
    return this.all(name).length > 0
  }

  all(name: string): string[] {
    return this.given.filter(([each]) => each === name).map(([, value]) => value)
  }

  one(name: string): string | undefined {
    const values = new Set(this.all(name))
    return values.size > 1 ? refuse(`--${name} is given more than once`) : [...values][0]
  }

  required(name: string): string {
    return this.one(name) ?? refuse(`--${name} is missing`)
  }

  number(name: string): number | undefined {
    const text = this.one(name)
    if (text === undefined) return undefined
    return /^-?\d{1,15}$/.test(text) ? Number(text) : refuse(`--${name} ${text}: the value is not a whole number`)
  }

  /** The values of a repeated flag of the form name=value. */
  pairs(name: string): Map<string, string> {
    return new Map(this.all(name).map(text => pairOf(text, name)))
  }

  /** The one of these switches that is given. */
  action<Name extends string>(...names: Name[]): Name {
    const [first, second] = names.filter(name => this.has(name))
    return first !== undefined && second === undefined ? first : refuse(`give exactly one of --${names.join(', --')}`)
  }
}

/** Splits name=value. The message leaves the text out, because it may be a password. */
export function pairOf(text: string, flag: string): [name: string, value: string] {
  const at = text.indexOf('=')
  return at < 1 ? refuse(`--${flag} takes name=value`) : [text.slice(0, at).trim(), text.slice(at + 1)]
}

/** Compiles a pattern for whole names of topics. As in Kafka, a comma separates alternatives. */
export function topicPattern(text: string): RegExp {
  const source = text.replace(/^["']+|["']+$|\s/g, '').replaceAll(',', '|')
  try {
    return new RegExp(`^(?:${source})$`)
  } catch {
    return refuse(`'${text}' is not a regular expression`)
  }
}

export function refuse(why: string): never {
  throw new MoldauError('ERR_USAGE', why)
}
