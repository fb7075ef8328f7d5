import{a as o}from"./chunk-4Y4SO26M.js";import"./chunk-5WTF6KWS.js";import"./chunk-2QISLTKT.js";import"./chunk-WI7B77XY.js";export{o as completeProtection};
