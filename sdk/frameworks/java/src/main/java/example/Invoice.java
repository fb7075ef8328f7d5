package example;

import jakarta.persistence.Column;
import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import java.util.UUID;

@Entity
class Invoice {
  @Id UUID id = UUID.randomUUID();

  @Column(unique = true)
  String reference;

  Invoice() {}

  Invoice(String reference) {
    this.reference = reference;
  }
}
