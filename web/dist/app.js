import"./chunk-IFG3IE3F.js";
