// Measures one round in the process of a client. A round can consist of several intervals.
import { accountsOf, forgetPeaks } from '../accounts.ts'
import { Histogram } from '../histogram.ts'

const TIMER_MS = 10

export type Round = ReturnType<Meter['round']>

export class Meter {
  records = 0
  seconds = 0
  networkBytes = Number.NaN
  readonly sends = new Histogram()
  readonly #delays = new Histogram()
  readonly #brokerPids: readonly number[]
  #cpuMicros = 0
  #brokerCpuMicros = 0

  constructor(brokerPids: readonly number[]) {
    this.#brokerPids = brokerPids
    forgetPeaks([process.pid])
  }

  /** Starts an interval, and returns the function that ends it. */
  start(): () => void {
    const brokers = accountsOf(this.#brokerPids)
    const cpu = process.cpuUsage()
    const startedMs = performance.now()
    // `monitorEventLoopDelay()` would miss the delays before its first tick and after its last one.
    let tickMs = startedMs
    const tick = () => {
      this.#delays.record(performance.now() - tickMs - TIMER_MS)
      tickMs = performance.now()
    }
    const timer = setInterval(tick, TIMER_MS)
    return () => {
      clearInterval(timer)
      tick()
      const { user, system } = process.cpuUsage(cpu)
      this.seconds += (performance.now() - startedMs) / 1000
      this.#cpuMicros += user + system
      this.#brokerCpuMicros += (accountsOf(this.#brokerPids).cpuSeconds - brokers.cpuSeconds) * 1e6
    }
  }

  /** A figure that the workload does not have is not finite. */
  round() {
    return {
      perSecond: (this.records || this.networkBytes) / this.seconds,
      cpuMicros: this.#cpuMicros / this.records,
      brokerCpuMicros: this.#brokerCpuMicros / this.records,
      cores: this.#cpuMicros / 1e6 / this.seconds,
      peakMegabytes: accountsOf([process.pid]).peakMegabytes,
      delayP99Ms: this.#delays.at(0.99),
      sendP50Ms: this.sends.at(0.5),
      sendP99Ms: this.sends.at(0.99)
    }
  }
}
