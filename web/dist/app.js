import"./chunk-3Q4CNGQ4.js";
