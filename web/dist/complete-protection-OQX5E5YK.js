import{a as o}from"./chunk-GNKAT5KP.js";import"./chunk-4JJLH6KH.js";import"./chunk-77AONZPB.js";export{o as completeProtection};
