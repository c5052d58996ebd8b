// Waits for a sender that cannot be reached, so that a download keeps what it has.

// In milliseconds: the first and the longest pause between two attempts, and how long an outage may last.
const [pauseMin, pauseMax, outageMax] = [500, 5_000, 3_600_000];

// Unreachable is the error of a failed dial or a lost connection, which is worth another try.
export class Unreachable extends Error {}

export class Outage {
  #report;
  #began; // undefined while the sender answers

  // report is called with the cause of each failed attempt, and without one when the wait is over.
  constructor(report) {
    this.#report = report;
  }

  // endure returns when the next attempt is due. It throws an error that no attempt can mend, or that has lasted too long.
  async endure(error) {
    this.#began ??= Date.now();
    const lasted = Date.now() - this.#began;
    if (!(error instanceof Unreachable) || lasted > outageMax) {
      this.end();
      throw error;
    }

    this.#report(error);
    await new Promise((resume) => setTimeout(resume, Math.min(pauseMin + lasted, pauseMax)));
  }

  end() {
    if (this.#began === undefined) return;
    this.#began = undefined;
    this.#report();
  }
}
