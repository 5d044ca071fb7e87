// Reads the definitions of the log events, and finds the calls that log them.
import { readFileSync } from 'node:fs'
import { codeList, markdownTable } from './generated.ts'

/** The name is the last argument of each call that writes a log line. Storage reports its events with `onEvent`. */
const CALL =
  /\b(?:log|logger)(?:\(\))?\??\.(?:debug|info|warn|error|fatal)\(|\bonEvent\(|\blog(?:ger)?\[level\]\(|#onEvent\(|\.#failed\(/g
const NAME = /'([a-z][a-z0-9]*(?:[ -][a-z0-9]+)*)'/g
const LEVELS = new Set(['debug', 'info', 'warn', 'error', 'fatal'])

export function definedEvents(): { names: string[]; description: string }[] {
  const source = readFileSync('broker/runtime/log-events.ts', 'utf8')
  return Array.from(source.matchAll(/((?:^ {2}\/\/ .*\n)+)((?: {2}\| .*\n)+)/gm), ([, comment = '', members = '']) => ({
    names: members.match(/[\w-]+/g) ?? [],
    description: comment.replace(/\s+\/\/ /g, ' ').trim()
  }))
}

export function eventsAsMarkdown(): string {
  const rows = definedEvents().map(({ names, description }) => [
    codeList(names),
    description.replaceAll('](docs/reference/', '](').replaceAll('](docs/', '](../')
  ])
  return markdownTable(['Event', 'Description'], rows)
}

/** Returns all events. Events at level `debug` are marked with `isDebug`, because they are not documented. */
export function eventsIn(source: string): { name: string; isDebug: boolean }[] {
  const found: { name: string; isDebug: boolean }[] = []
  for (const { 0: call, index } of source.matchAll(CALL)) {
    const args = argumentsFrom(source, index + call.length)
    const isReport = call.endsWith('onEvent(')
    const texts = isReport ? args.slice(0, 2) : args.slice(-1)
    for (const text of texts) {
      for (const [, name = ''] of text.matchAll(NAME)) {
        if (!LEVELS.has(name)) found.push({ name, isDebug: call.includes('.debug(') })
      }
    }
  }
  return found
}

/** Returns the arguments of a call. `at` is the position after its opening parenthesis. A comma inside of an argument
 *  does not end the argument. */
function argumentsFrom(source: string, at: number): string[] {
  const args: string[] = []
  let depth = 0
  let from = at
  for (let index = at; index < source.length; index++) {
    const char = source[index]!
    if ('([{'.includes(char)) depth++
    else if (depth > 0 && ')]}'.includes(char)) depth--
    else if (depth === 0 && (char === ',' || char === ')')) {
      args.push(source.slice(from, index))
      from = index + 1
      if (char === ')') break
    }
  }
  return args.filter(each => each.trim() !== '')
}
