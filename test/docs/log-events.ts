// Finds the names of log events in source code. The name is the last argument of each call that writes a log line.
// Storage reports its events to the broker with other calls, which are searched too.
const CALL =
  /\b(?:log|logger)(?:\(\))?\??\.(?:debug|info|warn|error|fatal)\(|\bonEvent\(|\blog(?:ger)?\[level\]\(|#onEvent\(/g
const NAME = /'([a-z][a-z0-9]*(?:[ -][a-z0-9]+)*)'/g
const LEVELS = new Set(['debug', 'info', 'warn', 'error', 'fatal'])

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
