package example;

import com.github.hoistflags.HoistClient;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Component;

@Component
class InvoiceJob { // Neither this class nor its method is @Transactional.
  private final HoistClient flags;
  private final Invoices invoices;

  InvoiceJob(HoistClient flags, Invoices invoices) {
    this.flags = flags;
    this.invoices = invoices;
  }

  @Scheduled(cron = "${invoices.schedule}")
  void run() {
    flags.countRequest(() -> invoices.issueNext()); // issueNext is @Transactional.
  }
}
