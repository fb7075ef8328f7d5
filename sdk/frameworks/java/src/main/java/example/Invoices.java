package example;

import com.github.hoistflags.Context;
import com.github.hoistflags.HoistClient;
import jakarta.persistence.EntityManager;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

/** Writes through JPA, which sends its statements only at the commit. */
@Service
class Invoices {
  private final Queue<String> cases = new ConcurrentLinkedQueue<>();
  private final HoistClient flags;
  private final EntityManager database;

  Invoices(HoistClient flags, EntityManager database) {
    this.flags = flags;
    this.database = database;
  }

  public void enqueue(String name) {
    cases.add(name);
  }

  @Transactional
  public void issueNext() {
    String name = cases.remove();
    flags.getBoolean(name, false, Context.of("ann"));
    database.persist(new Invoice(name));
    if (name.equals("job-commit-failed")) {
      database.persist(new Invoice(name));
    }
  }
}
