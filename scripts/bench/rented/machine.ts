// The rented machine that is played. Its times are stretched, so that waiting counts and the cores of this machine do not.

export const STRETCH = 4
export const SYNC_MS = 2 * STRETCH
export const ROUND_TRIP_MS = 1 * STRETCH

export interface Disk {
  readonly name: string
  readonly operationsPerSecond: number
  readonly bytesPerSecond: number
}

export const UNLIMITED: Disk = { name: 'unlimited', operationsPerSecond: Infinity, bytesPerSecond: Infinity }

export const DISKS: readonly Disk[] = [
  UNLIMITED,
  { name: 'gp3', operationsPerSecond: 3000 / STRETCH, bytesPerSecond: (125 * 2 ** 20) / STRETCH }
]

export const IDS: readonly number[] = [1, 2, 3]
