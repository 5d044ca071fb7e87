// The value of a setting with its unit.
import type { Setting } from '../../contract/contract.ts'
import { bytes, duration, perSecond } from './format.ts'

const MS_OF: Readonly<Record<string, number>> = { milliseconds: 1, seconds: 1000, minutes: 60_000, hours: 3_600_000 }

/** Returns null for a value that is no amount, such as -1, whose meaning depends on the setting. */
export function amountText({ value, unit }: Pick<Setting, 'value' | 'unit'>): string | null {
  if (unit === null || value === null || !/^\d+$/.test(value)) return null
  const amount = Number(value)
  if (!Number.isSafeInteger(amount)) return 'no limit'
  const factor = MS_OF[unit]
  if (factor !== undefined) return duration(amount * factor)
  return unit === 'bytes' ? bytes(amount) : perSecond(bytes(amount))
}
