import"./chunk-2FQPVUKE.js";
