// Numbers in filters and in records.

const NUMBER = /^([-+]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([-+]?\d{1,9}))?$/i

export const isNumber = (text: string): boolean => NUMBER.test(text)

/** Compares two decimal numbers exactly, whatever their length. The result is negative if `a` is less than `b`. */
export function compareNumbers(a: string, b: string): number {
  const roughA = Number(a)
  const roughB = Number(b)
  if (roughA !== roughB) return roughA < roughB ? -1 : 1
  if (a === b) return 0
  const one = decimalOf(a)
  const other = decimalOf(b)
  if (one.sign !== other.sign || one.sign === 0) return one.sign - other.sign
  const length = Math.max(one.digits.length, other.digits.length)
  return (
    one.sign *
    (one.power - other.power || compareTexts(one.digits.padEnd(length, '0'), other.digits.padEnd(length, '0')))
  )
}

/** The number is `sign * 0.digits * 10^power`, and the first digit is not 0. */
function decimalOf(text: string): { sign: number; digits: string; power: number } {
  const [, minus, whole = '', fraction = '', exponent = '0'] = NUMBER.exec(text) ?? []
  const digits = (whole + fraction).replace(/^0+/, '')
  const sign = digits === '' ? 0 : minus === '-' ? -1 : 1
  return { sign, digits, power: digits.length - fraction.length + Number(exponent) }
}

export const compareTexts = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0)

/** Takes a number for the seconds, milliseconds, microseconds or nanoseconds since 1970. The unit follows from its size,
 *  which is right for the years 1973 to 5138. */
export function epochMsOf(number: number): number {
  const size = Math.abs(number)
  return size < 1e11 ? number * 1000 : size < 1e14 ? number : size < 1e17 ? number / 1e3 : number / 1e6
}
