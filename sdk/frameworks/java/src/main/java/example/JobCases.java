package example;

import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;

/** Runs the guide's job once for each case, on another thread as the scheduler would. */
@RestController
class JobCases {
  private final Invoices invoices;
  private final InvoiceJob job;
  private final Background background;

  JobCases(Invoices invoices, InvoiceJob job, Background background) {
    this.invoices = invoices;
    this.job = job;
    this.background = background;
  }

  @GetMapping("/job-{name}")
  void startJob(@PathVariable String name) {
    invoices.enqueue("job-" + name);
    background.compute(
        () -> {
          job.run();
          return name;
        });
  }
}
