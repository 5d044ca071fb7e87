// Settings as people type them: name=value, where times and sizes may have a unit.

import { InvalidArgumentError } from 'commander'
import { plainValue } from '../../../broker/config/units.ts'
import { bytesText, durationText } from '../../operations/quantities.ts'

export interface TypedSetting {
  readonly name: string
  readonly value: string
}

/** For commander: collects repeated options or arguments. */
export function collectSettings(text: string, earlier: readonly TypedSetting[] = []): readonly TypedSetting[] {
  const at = text.indexOf('=')
  if (at < 1) throw new InvalidArgumentError('It must be name=value, for example retention.ms=7d.')
  const name = text.slice(0, at).trim()
  return [...earlier, { name, value: plainValue(name, text.slice(at + 1).trim()) }]
}

export function collectWords(text: string, earlier: readonly string[] = []): readonly string[] {
  return [...earlier, text]
}

/** For commander: returns a parser for a whole number within these bounds. */
export function numberBetween(min: number, max: number): (text: string) => number {
  return text => {
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text)
    throw new InvalidArgumentError(`It must be a number from ${min} to ${max}.`)
  }
}

/** `name=value`, and what the value means if it is an amount: retention.ms=7 (7ms). */
export function settingText({ name, value }: TypedSetting): string {
  const amount = Number(value)
  if (!(amount > 0 && Number.isSafeInteger(amount))) return `${name}=${value}`
  if (name.endsWith('.ms')) return `${name}=${value} (${durationText(amount)})`
  return name.endsWith('.bytes') ? `${name}=${value} (${bytesText(amount)})` : `${name}=${value}`
}
