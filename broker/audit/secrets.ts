// What a log line shows of settings and URLs.
import { isSensitiveSetting } from '../config/describe.ts'
import type { Scope } from '../config/settings/table.ts'

const HIDDEN = '[hidden]'

export interface GivenSetting {
  readonly name: string
  readonly value: string | null
}

/** Hidden settings come last, so that a crowd of unknown ones cannot push the others out of the line. */
export function shownSettings(scope: Scope, settings: readonly GivenSetting[]): Record<string, string | null> {
  const open = settings.filter(({ name }) => !isSensitiveSetting(scope, name))
  const hidden = settings.filter(({ name }) => isSensitiveSetting(scope, name))
  return Object.fromEntries([
    ...open.map(({ name, value }) => [shownName(name), value && withoutUrlSecrets(value)]),
    ...hidden.map(({ name }) => [shownName(name), HIDDEN])
  ])
}

/** After a mistake in quoting, the name of a setting has its value in it. */
export function shownName(name: string): string {
  return name.replace(/([=:\s]).*/s, `$1${HIDDEN}`)
}

/** Hides the login and the query. The text is not parsed, because a password with a slash makes an invalid URL. */
export function withoutUrlSecrets(text: string): string {
  const mark = text.indexOf('://')
  if (mark < 0) return text
  const start = mark + '://'.length
  const loginEnd = text.lastIndexOf('@')
  const query = text.indexOf('?', start)
  const place = text.slice(Math.max(start, loginEnd), query < 0 ? text.length : query)
  return `${text.slice(0, start)}${loginEnd < start ? '' : HIDDEN}${place}${query < 0 ? '' : `?${HIDDEN}`}`
}
