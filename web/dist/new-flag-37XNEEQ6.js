import{a as o,b as r,c as m,d as p}from"./chunk-U7L4GUDK.js";import"./chunk-JTE24JXB.js";import"./chunk-ZS44LYV3.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
