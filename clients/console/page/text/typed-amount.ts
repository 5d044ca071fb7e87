// How a typed duration or size is understood, and how a stored one is offered for editing.
import { plainBytes, plainValue } from '../../../../broker/config/units.ts'
import { amountText } from './setting-value.ts'

export type AmountUnit = 'milliseconds' | 'bytes' | 'bytes per second'

/** `value` is what the broker gets. */
export type Reading = { readonly value: string; readonly text: string } | { readonly problem: string }

const DURATIONS = [
  ['d', 86_400_000, 'day'],
  ['h', 3_600_000, 'hour'],
  ['m', 60_000, 'minute'],
  ['s', 1000, 'second'],
  ['ms', 1, 'millisecond']
] as const

const largestUnitOf = (ms: number) => DURATIONS.find(([, size]) => ms > 0 && ms % size === 0) ?? DURATIONS[4]

/** Negative values need no unit, and their meaning depends on the setting. A duration of 0 needs one, because a bare 0 is
 *  often meant as "no limit". */
export function readAmount(typed: string, unit: AmountUnit): Reading {
  const text = typed.trim()
  if (/^-[12]$/.test(text)) return { value: text, text: '' }
  const isDuration = unit === 'milliseconds'
  if (isDuration && /^[\d.,]+$/.test(text)) return { problem: `Add a unit: ${text}d, ${text}h, ${text}s or ${text}ms` }
  const value = isDuration ? plainValue('.ms', text) : plainBytes(text)
  if (!/^\d+$/.test(value)) {
    return { problem: `'${text}' is not ${isDuration ? 'a duration such as 7d or 12h' : 'a size such as 500MB'}` }
  }
  if (!isDuration) return { value, text: `Understood as ${amountText({ value, unit })}` }
  const [, size, name] = largestUnitOf(Number(value))
  const amount = Number(value) / size
  return { value, text: `Understood as ${amount.toLocaleString('en-US')} ${name}${amount === 1 ? '' : 's'}` }
}

/** 604800000 becomes 7d. Nothing is rounded. */
export function editableDuration(value: string): string {
  if (!/^\d+$/.test(value)) return value
  const [name, size] = largestUnitOf(Number(value))
  return Number.isSafeInteger(Number(value)) ? `${Number(value) / size}${name}` : `${value}ms`
}
