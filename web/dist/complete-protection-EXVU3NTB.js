import{a}from"./chunk-VDEHEBJF.js";import"./chunk-UVYZHRAU.js";import"./chunk-U7QABEWJ.js";import"./chunk-7QR46KN5.js";import"./chunk-TQH63AJB.js";export{a as completeProtection};
