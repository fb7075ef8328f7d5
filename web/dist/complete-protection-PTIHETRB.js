import{a as o}from"./chunk-EPRNVTAQ.js";import"./chunk-5WTF6KWS.js";import"./chunk-MTPBUVTI.js";import"./chunk-DQ7DKYHU.js";export{o as completeProtection};
