// How messages name fields and quote texts of any length.

const QUOTED_LENGTH_MAX = 100

/** One short line. */
export function shortened(text: string): string {
  const line = text.slice(0, QUOTED_LENGTH_MAX).replace(/[\p{Cc}\u2028\u2029]/gu, ' ')
  return text.length > QUOTED_LENGTH_MAX ? `${line}...` : line
}

export const quoted = (text: string): string => `"${shortened(text)}"`

/** What a property adds to a path: `.name`, or `["two words"]`. */
export function propertyStep(name: string): string {
  return name.length <= QUOTED_LENGTH_MAX && /^[\p{L}_$][\p{L}\d_$-]*$/u.test(name) ? `.${name}` : `[${quoted(name)}]`
}

/** The keys of a JSON pointer. */
export function keysOf(pointer: string): string[] {
  return pointer
    .split('/')
    .slice(1)
    .map(key => key.replaceAll('~1', '/').replaceAll('~0', '~'))
}

/** `Order.lines[0].price`. `whole` names the root if it has no title and there are no steps. */
export function pathText(title: string | undefined, steps: string, whole: string): string {
  return title ? shortened(title) + steps : steps.replace(/^\./, '') || whole
}
