// Amounts as people read them, such as durations, sizes and counts.

export function bytesText(bytes: number): string {
  const units = ['B', 'KB', 'MB', 'GB', 'TB']
  let value = bytes
  let unit = 0
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024
    unit++
  }
  return `${unit === 0 ? value : value.toFixed(value < 10 ? 1 : 0)} ${units[unit]}`
}

/** Formats an age as people type it: 45s, 2m5s, 3h12m, 5d4h. */
export function ageText(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000))
  const units: readonly [name: string, seconds: number][] = [
    ['d', 86_400],
    ['h', 3600],
    ['m', 60],
    ['s', 1]
  ]
  const first = units.findIndex(([, size]) => seconds >= size)
  if (first < 0) return '0s'
  let left = seconds
  const parts = units.slice(first, first + 2).map(([name, size]) => {
    const count = Math.floor(left / size)
    left -= count * size
    return count === 0 ? '' : `${count}${name}`
  })
  return parts.join('')
}

/** As `ageText`, but a short duration is not rounded: 1500ms. */
export function durationText(ms: number): string {
  return ms < 60_000 && ms % 1000 !== 0 ? `${ms}ms` : ageText(ms)
}

/** Formats a count with its noun: "1 partition", "2 partitions". */
export function plural(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`
}

export const sum = (amounts: readonly number[]): number => amounts.reduce((total, each) => total + each, 0)
