package concordat.spring;

import org.springframework.context.SmartLifecycle;

/** Runs actions in one phase of the start and the stop. Higher phases stop first. */
final class Phase implements SmartLifecycle {
    private final int number;
    private final Runnable onStart;
    private final Runnable onStop;
    private volatile boolean isRunning;

    Phase(int number, Runnable onStart, Runnable onStop) {
        this.number = number;
        this.onStart = onStart;
        this.onStop = onStop;
    }

    @Override
    public void start() {
        isRunning = true;
        onStart.run();
    }

    @Override
    public void stop() {
        isRunning = false;
        onStop.run();
    }

    @Override
    public boolean isRunning() {
        return isRunning;
    }

    @Override
    public int getPhase() {
        return number;
    }
}
